package auditcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestPrintDescription(t *testing.T) {
	d := &describe.Description{
		Name: "lyra.k8s.local", Cloud: cluster.AWS, DNSMode: "none", KopsVersion: "1.36.2", DecidedBy: "dns.type None",
		Groups: []describe.Group{{
			Name: "nodes-a", Role: cluster.RoleNode, BootPath: cloud.BootAddresses, Leads: "10.9.0.250 (load balancer)",
			Instances: 1202, Desired: 1201, Detached: 1, Generations: describe.Generations{New: 1200, Old: 1, Unknown: 1}, OldPaths: []string{"gossip"},
		}},
		LoadBalancers: []describe.LoadBalancer{{
			Name: "api-lyra", Class: "network", Scheme: "public", Addresses: []string{"10.9.0.250"},
			Listeners: []describe.Listener{{Port: 443, What: "API", Check: "TCP", Healthy: 1, Targets: 3}, {Port: 8443, What: "API", Targets: -1}},
		}},
		Permissions: []describe.Permission{{Role: "nodes.lyra.k8s.local", Roles: []cluster.Role{cluster.RoleNode}, Breadth: "broad", Line: "1 policy, 1 not needed: ec2:DescribeInstances"}},
		Attention:   []string{"nodes-a: no new node can join"},
		Unknown:     []cloud.Gap{{What: "target health", Subject: "api-lyra", Why: "denied"}},
		Calls:       []cloud.Call{{Action: "ec2:DescribeInstances", Resource: "all", Permission: "ec2:DescribeInstances", Took: 2 * time.Millisecond, Err: "throttled"}},
	}
	want := `lyra.k8s.local   None   kOps 1.36.2   aws
DNS mode determined by: dns.type None

INSTANCE GROUP  ROLE  NODES                     UP TO DATE  OUTDATED    UNKNOWN
nodes-a         Node  1,202/1,201 (1 detached)  1,200       1 (gossip)  1

HOW A NEW NODE FINDS THE API
  nodes-a  addresses  10.9.0.250 (load balancer)

LOAD BALANCER   api-lyra   network, public   10.9.0.250
  443   API              1/3 healthy (health check: TCP)
  8443  API              health unknown
  3988  kops-controller  no listener

PERMISSIONS
  nodes.lyra.k8s.local  Node  more than needed: 1 policy, 1 not needed: ec2:DescribeInstances

ATTENTION
  -  nodes-a: no new node can join

UNKNOWN
  -  target health of api-lyra: denied

API CALLS   1
  ec2:DescribeInstances  all, 2 ms; needs ec2:DescribeInstances; failed: throttled
`
	var out strings.Builder
	if err := printDescription(console.Streams{Out: &out}, d); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
