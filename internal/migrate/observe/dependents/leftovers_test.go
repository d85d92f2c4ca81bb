package dependents

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/shell"
)

func TestHostsKeyOfCoreDNSIsALeftoverOnlyIfKopsWroteIt(t *testing.T) {
	const byKops = `"metadata": {"managedFields": [{"manager": "kops"}, {"manager": "kops-controller.kops.k8s.io/hosts"}]}`
	for name, tt := range map[string]struct{ configMap, want string }{
		"written by kOps":      {`{` + byKops + `, "data": {"hosts": "", "Corefile": "hosts /rootfs/etc/hosts k8s.local"}}`, "kubectl -n kube-system patch configmap coredns"},
		"read by the Corefile": {`{` + byKops + `, "data": {"hosts": "", "Corefile": "hosts /etc/coredns/hosts k8s.local"}}`, "CoreDNS still serves"},
		"written by a user":    {`{"metadata": {"managedFields": [{"manager": "kubectl-edit"}]}, "data": {"hosts": "10.0.0.1 db"}}`, ""},
		"already removed":      {`{` + byKops + `, "data": {"Corefile": ""}}`, ""},
	} {
		found, err := Leftovers(t.Context(), fakeAPI{"api/v1/namespaces/kube-system/services": list(""), "api/v1/namespaces/kube-system/configmaps/coredns": tt.configMap})
		if err != nil || (len(found) == 1) != (tt.want != "") || tt.want != "" && !strings.HasPrefix(found[0].RemovalAdvice(shell.Target{}), tt.want) {
			t.Errorf("%s: %+v, %v; want %q", name, found, err, tt.want)
		}
	}
}
