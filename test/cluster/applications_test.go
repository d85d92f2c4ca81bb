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
