package observe_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
)

// What is unread changes the exit code of a command that only reads, and what is denied does not.
func TestADeniedReadIsNamedWithTheCommandThatAllowsIt(t *testing.T) {
	for read, want := range map[string]struct {
		advice string
		denied bool
	}{
		"volumes":                         {"muster iam operator-policy", true},
		"persistentvolumes":               {"muster iam operator-roles", true},
		"validatingwebhookconfigurations": {"muster iam operator-roles", true},
		"subnets":                         {"muster iam operator-policy", false},
		"poddisruptionbudgets":            {"list poddisruptionbudgets", false},
	} {
		l := newLiveCluster(t, withEtcd("etcdMembers: [{name: a, instanceGroup: masters}]")...)
		l.denied = read
		c, err := observe.ReadStore(t.Context(), l.store, "lyra.k8s.local")
		if err == nil {
			err = errors.Join(c.Observe(t.Context(), l), workloads.Inspect(t.Context(), c, l, l.options))
		}
		if err != nil {
			t.Fatal(err)
		}
		r := audit.Run(c.Audit(), nil)
		advises := func(lines []string) bool {
			return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, want.advice) })
		}
		if !advises(r.NotChecked) || advises(r.Denied) != want.denied || advises(r.Unread) == want.denied {
			t.Errorf("%s: not checked %q, denied %q, unread %q; want %+v", read, r.NotChecked, r.Denied, r.Unread, want)
		}
	}
}
