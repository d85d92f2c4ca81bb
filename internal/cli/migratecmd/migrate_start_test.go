package migratecmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestMigrateAsksOnceMoreWhereTheRealKopsHasNotRun(t *testing.T) {
	for _, tt := range []struct {
		cloud        cluster.Cloud
		answer       string
		asks, agreed bool
	}{
		{cluster.AWS, "", false, true},
		{cluster.Hetzner, "", false, true},
		{cluster.Azure, "yes\n", true, true},
		{cluster.Azure, "no\n", true, false},
		{cluster.Scaleway, "", true, false},
	} {
		var screen strings.Builder
		m := migration{s: console.Streams{In: strings.NewReader(tt.answer), Out: &screen, Err: &screen}}
		agreed, err := m.askDespiteUntestedCloud(t.Context(), plan.Problem{Cloud: tt.cloud, Via: plan.Kops})
		if asks := strings.Contains(screen.String(), "the real kOps has never run"); err != nil || asks != tt.asks || agreed != tt.agreed {
			t.Errorf("%+v: agreed %v, %v, after %q", tt, agreed, err, &screen)
		}
	}
}
