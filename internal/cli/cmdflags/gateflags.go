package cmdflags

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/engine/gate"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Gates are the flags for an operator's own gates.
type Gates struct {
	// Dir is where the commands run; empty for the working directory.
	Dir string

	execs      []string
	prometheus []string
	within     time.Duration
}

// AddTo adds the flags for custom checks to cmd: --gate-exec, --gate-prometheus and --gate-timeout.
func (o *Gates) AddTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&o.execs, "gate-exec", nil, "`NAME=COMMAND`: a custom check, run without a shell; exit code 0 passes, 1 fails, anything else is unknown; repeatable")
	f.StringArrayVar(&o.prometheus, "gate-prometheus", nil, "`NAME=URL|QUERY|CONDITION`: a custom check, such as 'errors=http://prom:9090|sum(rate(errors[1m]))|< 0.5'; repeatable")
	f.DurationVar(&o.within, "gate-timeout", 0, "how long a custom check may take to pass (default 2m)")
}

// For parses the --gate-* flags into custom checks for a cluster, whose name takes the place of {cluster}.
func (o *Gates) For(cluster string) (all []reconcile.Gate, err error) {
	if o.within < 0 {
		return nil, console.Usagef("--gate-timeout %v; want a duration such as 90s or 15m", o.within)
	}
	for _, kind := range []struct {
		flag  string
		texts []string
		parse func(string) (reconcile.Gate, error)
	}{
		{"gate-exec", o.execs, func(text string) (reconcile.Gate, error) { return gate.Exec(text, o.Dir) }},
		{"gate-prometheus", o.prometheus, gate.Prometheus},
	} {
		for _, text := range kind.texts {
			if text == "" { // it drops the gates that a run remembers
				continue
			}
			g, err := kind.parse(strings.ReplaceAll(text, "{cluster}", cluster))
			if err != nil {
				return nil, console.Usagef("--%s: %w", kind.flag, err)
			}
			g.Within = cmp.Or(o.within, g.Within)
			all = append(all, g)
		}
	}
	return all, nil
}

// Args returns the --gate-* flags that were set, as arguments for another muster command.
func (o *Gates) Args() (args []string) {
	for _, text := range o.execs {
		args = append(args, "--gate-exec="+text)
	}
	for _, text := range o.prometheus {
		args = append(args, "--gate-prometheus="+text)
	}
	if o.within != 0 {
		args = append(args, "--gate-timeout="+o.within.String())
	}
	return args
}

// userInfo matches a URL with a user name, which may be a token.
var userInfo = regexp.MustCompile(`://[^/\s|]*@`)

// WithSecret returns the name of a custom check whose command or URL contains a secret; false if there is none.
func (o *Gates) WithSecret() (string, bool) {
	texts := slices.Clone(o.execs)
	for _, text := range o.prometheus {
		nameAndURL, _, _ := strings.Cut(text, "|") // in a query, token="x" is a label
		texts = append(texts, nameAndURL)
	}
	for _, text := range texts {
		if name, rest, _ := strings.Cut(text, "="); redact.HasSecret(rest) || userInfo.MatchString(rest) {
			return name, true
		}
	}
	return "", false
}
