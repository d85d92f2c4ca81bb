package findings

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

func TestAPlanComesWithAWarningWhereAuditFindsThatNoNodeJoins(t *testing.T) {
	spec := &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS, Groups: []cluster.Group{{Name: "nodes", Role: cluster.RoleNode}}}
	for name, tt := range map[string]struct {
		boot *cloud.BootConfig
		want string
	}{
		"a template of another cluster": {&cloud.BootConfig{Cluster: "b.k8s.local", Group: "nodes", Role: cluster.RoleNode}, "muster explain MU501"},
		"a template that was not read":  {nil, ""},
	} {
		var message strings.Builder
		seen := &cloud.Observation{Groups: []cloud.Group{{Name: "nodes", Role: cluster.RoleNode, Template: cloud.Template{Boot: tt.boot}}}}
		Warn(&message, verdict.Verdict{Report: audit.Run(audit.Input{Spec: spec, Cloud: seen}, nil)})
		if got := message.String(); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: said %q; want %q", name, got, tt.want)
		}
	}
}
