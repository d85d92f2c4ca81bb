//go:build kops && full

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/kubetest"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestDataOnNodesBlocksADryRunUntilItIsAccepted(t *testing.T) {
	const databases = 14

	s := newMigrateSetup(t, "gossip-1.35")
	worker := s.living(cluster.RoleNode)[0].ID
	for i := range databases {
		pod := kubetest.RunningPod("shop", fmt.Sprint("db-", i), worker, fmt.Sprint("db-", i), nil)
		pod.Spec.Volumes = []corev1.Volume{{Name: "data", HostPath: &corev1.HostPathVolumeSource{Path: "/srv/db"}}}
		pod.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
		if _, err := s.kube.Client.CoreV1().Pods("shop").Create(t.Context(), &pod, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	refusal := s.do(4, "migrate", "--dry-run")
	s.wantOutput(refusal, "MU763 blocks  shop/replicaset/db-0", "and 2 more", "accept it with --accept")
	if listed := s.paste(3, refusal, "muster audit cluster "); strings.Count(listed, `"MU763"`) != databases {
		t.Errorf("the printed command does not list %d findings", databases)
	}

	acceptance := "accept:\n- {id: MU763, reason: they are replicas, until: 2999-12-31}\n"
	if err := os.WriteFile(filepath.Join(s.dir, "accept.yaml"), []byte(acceptance), 0o644); err != nil {
		t.Fatal(err)
	}
	s.do(0, "migrate", "--dry-run", "--accept", "accept.yaml")
}

// The answer holds for the whole run, also for a later process that drains the pod's node.
func TestAPodWithoutAControllerIsDeletedOnlyAfterAnAnswer(t *testing.T) {
	s := newMigrateSetup(t, "gossip-1.35")
	s.useClients()
	createOnWorker := func(name string) {
		pod := kubetest.RunningPod("shop", name, s.living(cluster.RoleNode)[0].ID, "", nil)
		_, err := s.kube.Client.CoreV1().Pods("shop").Create(t.Context(), &pod, metav1.CreateOptions{})
		s.must(err)
	}
	createOnWorker("debug")

	refusal := s.do(4, "migrate", "--dry-run")
	s.wantOutput(refusal, "MU760 blocks  shop/pod/debug", "--ignore-pod WORKLOAD")
	s.paste(0, refusal, "kubectl .* get pod/debug")
	s.wantOutput(s.typeLine(0, "cat pods-shop.yaml"), "name: debug")
	s.do(0, "migrate", "--dry-run", "--ignore-pod", "shop/pod/debug")

	term := s.inTerminal(append([]string{"migrate"}, migrateQuickly...)...)
	declineTheDirectWay(term, `^What shall Muster do\?`)
	term.Type("delete\n")
	term.Answer(`^Type the cluster's name`, s.name)
	term.Expect(`^step +2/`)
	term.Type(ptytest.CtrlC)
	term.WantExit(130)

	s.do(3, "migrate", "--yes")
	s.typeLine(1, "kubectl -n shop get pod/debug")

	// The answer does not cover a later pod, which a rollback meets.
	createOnWorker("later")
	s.do(1, "rollback", "--yes")
	s.typeLine(0, "kubectl -n shop get pod/later")

	acceptance := "accept:\n- {id: MU760, subject: shop/pod/*, reason: they are shells, until: 2999-12-31}\n"
	s.must(os.WriteFile(filepath.Join(s.dir, "accept.yaml"), []byte(acceptance), 0o644))
	s.do(0, "rollback", "--yes", "--accept", "accept.yaml")
}
