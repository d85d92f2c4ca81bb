package workload

import (
	"path"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAPodsPatternMatchesItsSuccessorAndNoOtherWorkload(t *testing.T) {
	tests := []struct {
		owner                               Ref
		name, generateName, next, unrelated string
	}{
		{Ref{Kind: "ReplicaSet", Name: "web-5d4f8"}, "web-5d4f8-x7k2p", "web-5d4f8-", "web-5d4f8-m9q4z", "web-api-7c9b6-x7k2p"},
		{Ref{Kind: "DaemonSet", Name: "logs"}, "logs-x7k2p", "logs-", "logs-m9q4z", "logs-proxy-x7k2p"},
		{Ref{Kind: "StatefulSet", Name: "db"}, "db-0", "db-", "db-12", "db-backup-0"},
		{Ref{Kind: "Cluster", Name: "postgres"}, "postgres-1", "", "postgres-4", "postgres-pooler-1"},
		{Ref{Kind: "Pod", Name: "debug"}, "debug", "", "debug", "debug-2"},
	}

	for _, test := range tests {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: test.name, GenerateName: test.generateName}}
		pattern := patternOf(pod, test.owner)

		for name, want := range map[string]bool{test.name: true, test.next: true, test.unrelated: false} {
			if got, err := path.Match(pattern, "shop/"+name); got != want || err != nil {
				t.Errorf("%s matches shop/%s: got %t and %v, want %t", pattern, name, got, err, want)
			}
		}
	}
}
