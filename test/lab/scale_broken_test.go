//go:build binaries && full

package lab

import (
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

func TestBrokenClustersFailWhenScaledDownToo(t *testing.T) {
	bin(t)
	aws := awstest.Start(t)
	awstest.LoadSample(t, aws, "none-1.36")
	st, err := open.Store(t.Context(), "s3://kops-state", open.Config{Getenv: os.Getenv, Notice: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = store.Update(t.Context(), st, "atlas.k8s.local/instancegroup/nodes-us-east-1a", func(old []byte) ([]byte, error) {
		return inAnswers(`(minSize|maxSize): \d+`, "$1: 1000")(old), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	inUserData("Node", `0\.250:3988`, "0.2:3988").inflict(t, aws)
	r, code := rehearse(t, "cluster", "atlas.k8s.local", "--state", "s3://kops-state", "--no-probes")
	one := r.Rehearsals[0]
	if one.Scale == nil || one.Scale.Workers != 1000 || r.Workers != 3 {
		t.Errorf("%d workers, scaled down from %+v; want 3 of 1000", r.Workers, one.Scale)
	}
	if gates := one.Rules[0]; code != 1 || gates.Satisfied || !strings.Contains(gates.Detail, "requirement "+audit.LinkEndpoints) {
		t.Errorf("exit %d; want 1, and a worker that fails at link %s\n%s", code, audit.LinkEndpoints, details(r))
	}
}
