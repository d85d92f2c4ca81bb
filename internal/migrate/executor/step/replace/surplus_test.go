package replace

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// enlargedGroup records the surplus instances that are terminated, and has nothing else.
type enlargedGroup struct {
	step.Machines
	terminated []string
}

func (g *enlargedGroup) TerminateSurplus(_ context.Context, _, _, surplus string) error {
	g.terminated = append(g.terminated, surplus)
	return nil
}

func TestTheReplacementInAnEnlargedGroupIsTerminatedOnlyIfThatIsConfirmed(t *testing.T) {
	for name, tt := range map[string]struct {
		mayTerminate bool
		err          error
		want         []string
	}{
		"it has no Node":             {mayTerminate: true, want: []string{"i-new"}},
		"it has registered":          {},
		"the cluster cannot be read": {err: errors.New("no answer")},
	} {
		t.Run(name, func(t *testing.T) {
			group := &enlargedGroup{}
			w := &guardedWorkers{rollCluster: &rollCluster{Replacer: New(step.NewEnv(step.Config{Machines: group}), Options{})}}
			groups := []cloud.Group{{Name: "nodes-a", HasBalancers: true, Replacing: []string{"i-old"}}}
			w.last.Store(&step.Snapshot{Cluster: &observe.Cluster{Cloud: &cloud.Observation{Groups: groups}}})

			confirm := func(context.Context, string) (bool, error) { return tt.mayTerminate, tt.err }
			err := w.Attach(t.Context(), "nodes-a", []string{"i-old"}, []string{"i-new"}, confirm)

			if !errors.Is(err, tt.err) || !slices.Equal(group.terminated, tt.want) {
				t.Errorf("got %v, and %v were terminated; want %v and %v", err, group.terminated, tt.err, tt.want)
			}
		})
	}
}
