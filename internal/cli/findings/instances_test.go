package findings

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestTheInstancesOfManyGroupsAreOneShortTable(t *testing.T) {
	finding := func(kind cloud.SettingKind, group, what, next string) audit.Finding {
		row := audit.InstanceRow{Kind: kind, Instances: "20 of 20", What: what}
		return audit.Finding{ID: "MU750", Subject: string(kind) + "/" + group, Blocks: audit.ToHybrid, Row: row, Next: next}
	}

	var r audit.Report
	for i := range 50 {
		r.Findings = append(r.Findings, finding(cloud.SettingElasticIP, fmt.Sprint("nodes-", i), fmt.Sprint("Elastic IP 192.0.2.", i), "move it"))
	}
	r.Findings = append(r.Findings, finding(cloud.SettingLoadBalancer, "nodes-7", "target group shop", "put it into the spec: kops edit instancegroup nodes-7 --set a=b"))

	var out strings.Builder
	PrintBlockers(&out, 80, r)

	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"InstanceElasticIP/nodes-0 and 49 more", "InstanceLoadBalancer/nodes-7 20 of 20 target group shop", "--set a=b"} {
		if !strings.Contains(text, want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
	if strings.Count(out.String(), "\n") > 15 {
		t.Errorf("the table is long:\n%s", &out)
	}
}
