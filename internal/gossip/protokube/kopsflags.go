package protokube

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/gossip/protokube/controlplane"
)

// kopsFlags are the flags of real protokubes that are not about gossip. kOps 1.28 to 1.35 write them to every unit, 1.36 writes
// none of them (protokube/cmd/protokube/main.go and nodeup/pkg/model/protokube.go of each release).
type kopsFlags struct {
	clusterID string
	master    bool
	labels    bool
	channels  string
}

// hasOldFlags reports whether a command line has flags that only kOps 1.35 and older write.
func hasOldFlags(parsed *flag.FlagSet) (found bool) {
	parsed.Visit(func(f *flag.Flag) {
		found = found || f.Name == "master" || f.Name == "cluster-id" || f.Name == "dns-internal-suffix"
	})
	return found
}

// addonsConfig returns the add-on and node label configuration, or nil for a worker: its unit has the same flags, and
// protokube ignores them there.
func (k kopsFlags) addonsConfig(node string) *controlplane.Config {
	if !k.master {
		return nil
	}
	d := &controlplane.Config{
		Channels:   strings.FieldsFunc(k.channels, func(r rune) bool { return r == ',' }),
		Kubeconfig: cmp.Or(os.Getenv("KUBECONFIG"), controlplane.KopsKubeconfig),
		Binary:     controlplane.KopsChannelsBinary,
	}
	if k.labels {
		d.Node = node
	}
	return d
}

// ignoredFlags are those of kopsFlags whose value does not matter; they take one.
var ignoredFlags = []string{"dns-internal-suffix", "dns-update-interval", "zone", "z", "remove-dns-names"}

// klogFlags are the flags of protokube's logging library. All but v are ignored: logs go to standard error, and from
// there to the journal.
var klogFlags = []string{
	"v", "logtostderr", "alsologtostderr", "vmodule", "stderrthreshold", "alsologtostderrthreshold", "legacy_stderr_threshold_behavior",
	"add_dir_header", "skip_headers", "one_output", "skip_log_headers", "log_dir", "log_file", "log_file_max_size", "log_backtrace_at",
}

// klogSwitches are those of klogFlags that may stand without a value.
var klogSwitches = []string{"logtostderr", "alsologtostderr", "legacy_stderr_threshold_behavior", "add_dir_header", "skip_headers", "one_output", "skip_log_headers"}

func (k *kopsFlags) register(f *flag.FlagSet) {
	f.StringVar(&k.clusterID, "cluster-id", "", "")
	f.BoolVar(&k.master, "master", false, "")
	f.BoolVar(&k.labels, "bootstrap-master-node-labels", false, "")
	f.StringVar(&k.channels, "channels", "", "")
	for _, name := range ignoredFlags {
		f.Func(name, "", func(string) error { return nil })
	}
	for _, name := range klogSwitches {
		f.Bool(name, false, "")
	}
	for _, name := range klogFlags[1:] {
		if f.Lookup(name) == nil {
			f.String(name, "", "")
		}
	}
}

// withoutRestOfSecrets drops the words that follow a secret with blanks in it. kOps does not quote one (pkg/flagbuilder), so that systemd
// splits it, and protokube ignores what is no flag: to every peer the secret is its first word.
func withoutRestOfSecrets(args []string) (kept []string) {
	inSecret := false
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			inSecret = strings.HasPrefix(arg, "--gossip-secret=") || strings.HasPrefix(arg, "--gossip-secret-secondary=")
		} else if inSecret {
			continue
		}
		kept = append(kept, arg)
	}
	return kept
}

// connLimitEnv has kOps's limit of connections in a mesh (nodeup/pkg/model/protokube.go writes it to /etc/sysconfig/protokube).
const connLimitEnv = "GOSSIP_DNS_CONN_LIMIT"

func parseConnLimit(text string) (int, error) {
	if text == "" {
		return 0, nil
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit < 0 {
		return 0, fmt.Errorf("%s=%q: want a number of connections, 0 for no limit", connLimitEnv, text)
	}
	return limit, nil
}
