//go:build kops && full

package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// Whichever context is current, a run acts only on the cluster that was named, and the command that it prints resumes it.
func TestClusterReconcileActsOnTheClusterThatWasNamed(t *testing.T) {
	s, ca := loadSetup(t, "gossip-1.35"), testca.New(t)
	s.kube = apitest.Start(t, s.name, ca)
	s.environ()
	s.startNodes()
	other := apitest.Start(t, "other.k8s.local", nil)
	s.do(0, "plan", "cluster", "--to", "none", "-o", "plan.yaml")
	s.do(0, "fleet", "plan", "--no-probes", "-o", "waves.yaml")
	with := func(kubeconfig string, args ...string) func() *command {
		return func() *command { return s.muster([]string{"KUBECONFIG=" + kubeconfig}, args...) }
	}
	dryRun, start := []string{"reconcile", "cluster", "--plan", "plan.yaml"}, s.acting("cluster", "--plan", "plan.yaml")
	both := other.Admin + string(filepath.ListSeparator) + s.kube.Admin // the first one's context is current
	const mismatch = `context "other.k8s.local" leads to other.k8s.local, not to `

	s.wantExit(2, with(other.Admin, dryRun...), mismatch)
	s.wantExit(2, with(both, append(start, "--context", "other.k8s.local")...), mismatch)
	s.wantExit(2, with(both, "fleet", "reconcile", "--plan=waves.yaml", "--yes", "--context", s.name+"=other.k8s.local"), mismatch)
	s.wantExit(0, with(both, dryRun...), "Cluster: context "+s.name+" (verified), AWS account ")
	s.wantExit(0, with(os.DevNull, dryRun...), "missing   kubeconfig: ")
	s.wantExit(2, func() *command { return s.muster(nil, "status") }, s.name+" has no run yet")

	shortLived := s.editKubeconfig(func(user *clientcmdapi.AuthInfo) {
		user.Token = ""
		user.ClientCertificateData, user.ClientKeyData = testca.Encode(t, ca.ClientUntil(t, "ada", "system:masters", time.Now().Add(40*time.Minute)))
	})
	s.wantExit(0, with(shortLived, dryRun...), "Warning: the credentials of context", "--admin=18h")

	// A check of the operator's stops the run before step 1.
	own := s.editKubeconfig(func(*clientcmdapi.AuthInfo) {})
	stopped := s.wantStop(with(other.Admin, append(start, "--kubeconfig", own, "--gate-exec", "freeze=false", "--gate-timeout", "1s")...), `check "freeze" failed`)
	printed := regexp.MustCompile(`muster (reconcile cluster .* --yes)`).FindStringSubmatch(stopped.output())
	if printed == nil || !strings.Contains(printed[1], "--kubeconfig "+own) {
		t.Fatalf("the run printed %q; want a command with --kubeconfig", printed)
	}
	s.wantStop(with(other.Admin, strings.Fields(printed[1])...), `check "freeze" failed`)
	s.wantStop(with(other.Admin, "reconcile", "cluster", "--yes"), `check "freeze" failed`)

	rejected := s.editKubeconfig(func(user *clientcmdapi.AuthInfo) { user.Token = "revoked" })
	s.wantExit(2, with(other.Admin, "reconcile", "cluster", "--yes", "--kubeconfig", rejected), "rejects the credentials", " export kubeconfig --name "+s.name+" --kubeconfig "+rejected+" --admin")
	s.wantExit(0, with(other.Admin, "reconcile", "cluster", "--shadow", "--kubeconfig", rejected), "missing   the API server rejects the credentials")
	s.wantExit(2, with(other.Admin, "reconcile", "abort", "--yes", "--kubeconfig", other.Admin), mismatch)
}

// editKubeconfig writes a copy of the administrator's kubeconfig.
func (s *setup) editKubeconfig(edit func(*clientcmdapi.AuthInfo)) string {
	s.Helper()
	config, err := clientcmd.LoadFromFile(s.kube.Admin)
	if err != nil {
		s.Fatal(err)
	}
	edit(config.AuthInfos[s.name])
	path := filepath.Join(s.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*config, path); err != nil {
		s.Fatal(err)
	}
	return path
}
