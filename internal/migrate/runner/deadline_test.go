package runner

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// silent is a state store and a cloud that never answer.
type silent struct{ mem.Store }

func (*silent) Get(ctx context.Context, _ string) (store.Object, error) {
	<-ctx.Done()
	return store.Object{}, ctx.Err()
}

func (*silent) Seeds(ctx context.Context) ([]netip.Addr, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (*silent) Observe(ctx context.Context) (*cloud.Observation, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// TestWhatNeverAnswersEndsAReconcileBeforeItBegins: before the run, nothing else has a
// deadline.
func TestWhatNeverAnswersEndsAReconcileBeforeItBegins(t *testing.T) {
	tests := []struct {
		name string
		ask  func(context.Context) error
		want time.Duration
	}{
		{"a state store", func(ctx context.Context) error {
			file := plan.File{Problem: plan.Problem{Via: plan.Kops, Cloud: cluster.AWS}}
			_, err := Open(ctx, Request{Store: &silent{}, History: History{Plan: file}, Shell: shell.Target{Name: "atlas.k8s.local"}}, Backends{}, new(notes))
			return err
		}, storeTimeout},
		{"a cloud", func(ctx context.Context) error {
			_, err := (&Runner{provider: &silent{}}).observeCloud(ctx)
			return err
		}, cloudTimeout},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				if err := tt.ask(t.Context()); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != tt.want {
					t.Errorf("after %v: %v; want the end of a deadline after %v", time.Since(began), err, tt.want)
				}
			})
		})
	}
}

// notes is a [Reporter] that keeps the lines and the warnings.
type notes struct{ strings.Builder }

func (n *notes) Say(line string)       { n.WriteString(line + "\n") }
func (n *notes) Warn(text string)      { n.Say(text) }
func (*notes) Busy(string)             {}
func (*notes) Audited(verdict.Verdict) {}
