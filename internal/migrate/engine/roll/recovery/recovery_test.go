package recovery_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll/recovery"
)

// controlPlane is down until it has lost the instances that keep it down.
type controlPlane struct {
	api        recovery.API
	instances  []recovery.Instance
	flaps      bool // those that do not serve accept connections most of the time
	needs      int  // terminations; 0 if none helps
	terminated []string
	looks      int
}

func (c *controlPlane) API(context.Context) recovery.API {
	if c.needs > 0 && len(c.terminated) >= c.needs {
		return recovery.Ready
	}
	return c.api
}

func (c *controlPlane) Instances(context.Context) ([]recovery.Instance, error) {
	all := slices.Clone(c.instances)
	c.looks++
	for n := range all {
		all[n].MayServe = all[n].MayServe || c.flaps && c.looks%9 != 0
	}
	return all, nil
}

func (c *controlPlane) Terminate(_ context.Context, id, _ string) error {
	c.terminated = append(c.terminated, id)
	return nil
}

func TestOnlySuccessorsThatNeverWorkedAreTerminated(t *testing.T) {
	type instances = []recovery.Instance
	broken := func(id string) recovery.Instance { return recovery.Instance{ID: id, Outdated: true, Unproven: true} }
	serving := func(id string) recovery.Instance { return recovery.Instance{ID: id, MayServe: true} }
	for name, c := range map[string]struct {
		controlPlane
		terminated, err string
	}{
		"the API works":            {controlPlane: controlPlane{api: recovery.Ready, instances: instances{broken("a")}}},
		"the only node is broken":  {controlPlane{instances: instances{broken("a")}, needs: 1}, "a", ""},
		"its API server crashes":   {controlPlane{instances: instances{broken("a")}, flaps: true, needs: 1}, "a", ""},
		"two of three are broken":  {controlPlane{api: recovery.EtcdDown, instances: instances{broken("a"), broken("b"), serving("c")}, needs: 2}, "a b", ""},
		"one may hold the quorum":  {controlPlane{instances: instances{broken("a"), broken("b"), serving("c")}}, "", "no failure of c, so nothing was terminated"},
		"only one has lost etcd":   {controlPlane{api: recovery.EtcdDown, instances: instances{broken("a"), serving("b"), serving("c")}}, "", "no failure of b, c"},
		"the operator is cut off":  {controlPlane{instances: instances{{ID: "a", Outdated: true, Unproven: true, MayServe: true}}}, "", "check this machine's VPN"},
		"it has worked":            {controlPlane{instances: instances{{ID: "a", Outdated: true}}}, "", "a still has the migration's configuration"},
		"it is a restored one":     {controlPlane{instances: instances{{ID: "a", Unproven: true}}}, "", "no rollback can help"},
		"its successor fails too":  {controlPlane{instances: instances{broken("a")}}, "a", "no rollback can help"},
		"the group has no machine": {controlPlane{}, "", "no rollback can help"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				err := recovery.Run(t.Context(), recovery.Config{Cluster: &c.controlPlane, Interval: 5 * time.Second, Timeout: 15 * time.Minute})
				if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
					t.Errorf("error %v, want %q", err, c.err)
				}
				if got := strings.Join(c.controlPlane.terminated, " "); got != c.terminated {
					t.Errorf("terminated %q, want %q", got, c.terminated)
				}
			})
		})
	}
}
