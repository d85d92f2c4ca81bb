//go:build kops && full

package cluster

import (
	"os"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// labelWorkerByHand gives the only worker a label and a taint as kubectl does, and a pod that relies on both.
func (s *setup) labelWorkerByHand() {
	worker, api := s.group(workerGroup).Living()[0].ID, s.kube.Client.CoreV1()
	for manager, patch := range map[string]string{
		"kubectl-label": `{"metadata": {"labels": {"team": "shop"}}}`,
		"kubectl-taint": `{"spec": {"taints": [{"key": "dedicated", "value": "shop", "effect": "NoSchedule"}]}}`,
	} {
		if _, err := api.Nodes().Patch(s.Context(), worker, types.MergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: manager}); err != nil {
			s.Fatal(err)
		}
	}

	pod := kubetest.RunningPod("shop", "web-0", worker, "web", nil)
	pod.UID, pod.Spec.NodeSelector = "", map[string]string{"team": "shop"}
	pod.Spec.Tolerations = []corev1.Toleration{{Key: "dedicated", Operator: corev1.TolerationOpExists}}
	if _, err := api.Pods(pod.Namespace).Create(s.Context(), &pod, metav1.CreateOptions{}); err != nil {
		s.Fatal(err)
	}
}

func TestALabelAndATaintThatWereSetByHandAreKept(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.createByKops(nil, "--node-count=1")
	s.labelWorkerByHand()

	term := s.inTerminal("migrate", "--kops-before", os.Getenv("KOPS_BEFORE"))
	for range 2 {
		declineTheDirectWay(term, "^What shall Muster do")
		term.Type("keep\n")
	}
	term.Expect("^Type the cluster's name")
	s.wantOutput(oneLine(term.String()), "Muster first edits 1 spec")
	if regexp.MustCompile(`MU705|MU751|Node(Label|Taint)/|Let the update`).MatchString(term.String()) {
		t.Errorf("Muster warns of its own edit, or asks as it does about an update:\n%s", term)
	}
	term.Type("no\n")
	term.WantExit(0)

	refusal := s.migrateCommand(4, "--yes")
	s.wantOutput(oneLine(refusal), "2 blockers", "pods of ReplicaSet shop/web need the label team=shop")
	s.followAdvice(refusal)

	// No controller would create the pod again here.
	if err := s.kube.Client.CoreV1().Pods("shop").Delete(s.Context(), "web-0", *metav1.NewDeleteOptions(0)); err != nil {
		t.Fatal(err)
	}
	s.migrateUntil("")
	s.nothingGossips()

	// kops-controller takes a node's labels from the tags of its instance, and the kubelet its taints from the node's configuration.
	worker := s.group(workerGroup).Living()[0].ID
	s.wantOutput(s.call("ec2 DescribeInstances InstanceId.1="+worker), "k8s.io/cluster-autoscaler/node-template/label/team")
	config, err := s.store.Get(s.Context(), s.name+"/igconfig/node/"+workerGroup+"/nodeupconfig.yaml")
	if err != nil || !strings.Contains(string(config.Data), "- dedicated=shop:NoSchedule") {
		t.Errorf("the workers' configuration lacks the taint: %v", err)
	}
}
