package fault

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// blockedInjector is a Lab whose operations block until their context is done,
// except for powering off while off is set.
type blockedInjector struct {
	Lab
	off bool
}

func (s blockedInjector) PowerOff(ctx context.Context, _ string) error {
	if s.off {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s blockedInjector) PowerOn(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAFaultHasADeadline(t *testing.T) {
	for _, tt := range []struct {
		name string
		off  bool
		want time.Duration
	}{
		{"to strike", false, timeout},
		{"to be repaired", true, repairDelay + timeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, err := Find("control-plane-killed")
				if err != nil {
					t.Fatal(err)
				}
				var lines []string
				began := time.Now()
				err = (&Injection{Kind: f}).Run(t.Context(), blockedInjector{off: tt.off}, func(line string) { lines = append(lines, line) })
				if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != tt.want {
					t.Errorf("got %v after %v; want %v after %v", err, took, context.DeadlineExceeded, tt.want)
				}
				if slices.Contains(lines, "the injected fault has ended") {
					t.Errorf("reported as mended: %q", lines)
				}
			})
		})
	}
}

func TestReplacingAWorkerNeedsAnotherOneAndKopsNodes(t *testing.T) {
	k, err := Find("worker-replaced")
	if err != nil {
		t.Fatal(err)
	}
	layout := lab.Layout{Nodes: []lab.Node{{Name: "a", Role: identity.Worker}, {Name: "b", Role: identity.Worker}}}
	for moving, want := range map[string]string{"a": "b", "b": "a", "": "b"} {
		if got := k.Prepare(layout, moving).Target; got != want {
			t.Errorf("while %q is moved, %s is replaced; want %s", moving, got, want)
		}
	}
	for _, kops := range []bool{false, true} {
		if err := k.CheckApplicable(lab.Config{Cluster: new(cluster.Cluster), Kops: kops}); (err == nil) != kops {
			t.Errorf("workers are kOps's: %v: %v", kops, err)
		}
	}
}
