//go:build kops && full

package cluster

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/test/manual"
)

func TestManualAuditsACluster(t *testing.T) {
	fixture.UseRealKops(t)
	r := newReader(t)
	r.s.stopNodes() // nothing has to boot

	// Gossip itself causes findings of high severity.
	r.Want(r.Run(3, "muster audit cluster"), r.s.name)
	r.Want(r.Run(3, "muster audit cluster atlas.k8s.local --state s3://kops-state"), r.s.name)
	r.Want(r.Run(3, "muster audit cluster atlas.k8s.local --state s3://kops-state --context atlas.k8s.local"), r.s.name)
	r.Run(3, "muster audit cluster atlas.k8s.local --state s3://kops-state --ready-for 1.37")
	var audit struct{ Groups []struct{ Evidence []any } }
	if err := json.Unmarshal([]byte(r.Run(3, "muster audit cluster -o json")), &audit); err != nil || len(audit.Groups) == 0 || len(audit.Groups[0].Evidence) == 0 {
		t.Errorf("the audit has no groups[].evidence: %v", err)
	}
	r.Want(r.Run(0, "muster describe cluster"), workerGroup)
	r.Want(r.Run(0, "muster describe cluster atlas.k8s.local --state s3://kops-state"), workerGroup)
	r.Want(r.Run(3, "muster iam audit --name atlas.k8s.local --state s3://kops-state"), "nodes."+r.s.name)

	// The pages of findings have placeholders.
	name := manual.Replace("NAME", r.s.name)
	r.Want(r.Run(3, "muster audit cluster NAME -o json", name), `"evidence"`)
	r.Want(r.Run(3, "muster iam audit --name NAME --state URL", name, manual.Replace("URL", stateStore)), "nodes."+r.s.name)
	r.Want(r.Run(0, "muster plan cluster NAME --to none", name), "roll-workers")

	var listed atomic.Bool
	emptyGCS := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if strings.Contains(request.URL.Path, "/kops-dev") {
			listed.Store(true)
		}
		io.WriteString(w, "{}")
	}))
	defer emptyGCS.Close()
	t.Setenv("STORAGE_EMULATOR_HOST", emptyGCS.Listener.Addr().String())
	r.Want(r.Run(3, "muster fleet audit --state s3://kops-state --state gs://kops-dev"), r.s.name)
	if !listed.Load() {
		t.Error("the second state store was not read")
	}

	web := r.Start("muster web --state s3://kops-state")
	web.AwaitPage(r.s.name)
	web.Interrupt()
}

func TestManualRehearsesACluster(t *testing.T) {
	fixture.UseRealKops(t)
	s := loadSetup(t, "gossip-1.35")
	t.Setenv("KOPS_STATE_STORE", stateStore)
	t.Setenv("KOPS_CLUSTER_NAME", s.name)
	sh := manual.NewShell(t, s.dir)
	sh.Run(0, "muster plan cluster --to none -o plan.yaml")
	sh.Want(sh.Run(0, "muster rehearse cluster --plan plan.yaml --fault control-plane-killed"), "control-plane-killed")
	sh.Want(sh.Run(0, "muster rehearse cluster atlas.k8s.local --state s3://kops-state"), s.name)
	sh.Want(sh.Run(0, "muster rehearse cluster atlas.k8s.local --state s3://kops-state --plan plan.yaml"), s.name)
}

// A fleet of one cluster runs here until its first approval, and is then handed to a Job.
func TestManualMigratesAFleet(t *testing.T) {
	fixture.UseRealKops(t)
	r := newReader(t)
	r.Run(0, "muster fleet plan --state s3://kops-state -o waves.yaml", withShortSoak)
	r.Want(r.Run(0, "muster fleet reconcile --plan waves.yaml"), r.s.name)
	if r.hasRun() {
		t.Fatal("the dry run has started a run")
	}
	r.Run(3, "muster fleet reconcile --plan waves.yaml --kops ./kops-1.36 --yes", shortWaits)
	r.wantWaiting("roll-control-plane", true)
	r.Want(r.Run(0, "muster fleet status --plan waves.yaml"), r.s.name)
	r.Run(0, "muster fleet approve --plan waves.yaml")
	r.wantWaiting("roll-control-plane", false)
	r.s.stopNodes()

	const image = "registry.example/muster-fleet"
	r.Want(r.Run(0, "muster fleet reconcile --plan waves.yaml --via kubernetes --image registry.example/muster-fleet -o yaml"), "kind: Job", image)
	tools := apitest.Start(t, "tools", nil)
	t.Setenv("KUBECONFIG", os.Getenv("KUBECONFIG")+":"+tools.Admin)
	namespace := &corev1.Namespace{Name: "muster"}
	if _, err := tools.Client.CoreV1().Namespaces().Create(t.Context(), namespace, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	account := &corev1.ServiceAccount{Name: "muster"}
	if _, err := tools.Client.CoreV1().ServiceAccounts(namespace.Name).Create(t.Context(), account, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	secret := &corev1.Secret{Name: "muster-kubeconfig", StringData: map[string]string{"config": "no pod reads it"}}
	if _, err := tools.Client.CoreV1().Secrets(namespace.Name).Create(t.Context(), secret, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	r.Run(0, "muster fleet reconcile --plan waves.yaml --via kubernetes --image registry.example/muster-fleet --job-context tools --yes")
	jobs, err := tools.Client.BatchV1().Jobs(namespace.Name).List(t.Context(), metav1.ListOptions{})
	if err != nil || len(jobs.Items) != 1 || jobs.Items[0].Spec.Template.Spec.Containers[0].Image != image {
		t.Errorf("the Jobs are %v, %v; want one of %s", jobs, err, image)
	}
}
