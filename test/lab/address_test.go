//go:build binaries && full

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestAddressesOutliveTheirNodesInARehearsal(t *testing.T) {
	bin(t)
	fixture.NeedNamespaces(t)
	bare := filepath.Join(t.TempDir(), "bare.yaml")
	if err := os.WriteFile(bare, []byte(clusterWithoutLoadBalancer()), 0o600); err != nil {
		t.Fatal(err)
	}
	r, code := rehearse(t, "-f", bare, "--endpoints", "list", "--netns")
	booted := 0
	for _, s := range r.Rehearsals[0].Steps {
		for _, a := range s.Actions {
			booted += strings.Count(a.What, "only its original list")
		}
	}
	if code != 0 || r.Lost != 0 || booted != 2 {
		t.Errorf("exit %d, %d lost, %d booted from their list; want 0, 0, 2\n%s", code, r.Lost, booted, details(r))
	}
	t.Logf("%d probes, %d failed", r.Probes.Sent, r.Probes.Failed)
}

// clusterWithoutLoadBalancer returns a spec in which each control-plane node has a subnet of its own, as floating IPs need.
func clusterWithoutLoadBalancer() string {
	const group = `---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: %s}
spec: {role: %s, minSize: %d, maxSize: %[3]d, subnets: [%s]}
`
	spec := `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: three.k8s.local}
spec:
  cloudProvider: aws
  networkCIDR: 10.81.0.0/16
  subnets:
  - {name: a, cidr: 10.81.0.0/24, type: Private, zone: eu-west-1a}
  - {name: b, cidr: 10.81.1.0/24, type: Private, zone: eu-west-1b}
  - {name: c, cidr: 10.81.2.0/24, type: Private, zone: eu-west-1c}
  topology:
    dns: {type: Private}
`
	for _, subnet := range []string{"a", "b", "c"} {
		spec += fmt.Sprintf(group, "control-plane-"+subnet, "ControlPlane", 1, subnet)
	}
	return spec + fmt.Sprintf(group, "nodes", "Node", 2, "a")
}
