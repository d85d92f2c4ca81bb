package step

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Balancer returns the network load balancer in front of the API.
func (w Snapshot) Balancer() (cloud.LoadBalancer, bool) {
	if kops.On(w.Cloud.Cloud).DirectConfigServer {
		return w.controlPlaneAddresses()
	}
	return w.Cloud.APIBalancer()
}

// controlPlaneAddresses returns the control plane's addresses as a pseudo load balancer, for clusters whose workers
// connect to the control plane directly.
func (w Snapshot) controlPlaneAddresses() (cloud.LoadBalancer, bool) {
	lb := cloud.LoadBalancer{Name: "the control plane"}
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			lb.Addresses = append(lb.Addresses, i.Addr)
		}
	}
	slices.SortFunc(lb.Addresses, netip.Addr.Compare)
	return lb, len(lb.Addresses) > 0
}

// ExposureOf reads from the cluster's manifest which ports the load balancer must serve, and through which security
// groups.
func ExposureOf(manifest []byte, balancer string) (cloud.Exposure, error) {
	want := cloud.Exposure{Balancer: balancer}
	for _, d := range spec.Documents(manifest) {
		var doc struct {
			Kind string
			Spec struct {
				API struct {
					LoadBalancer struct {
						SecurityGroupOverride string `yaml:"securityGroupOverride"`
					} `yaml:"loadBalancer"`
				}
				Networking struct {
					Cilium struct {
						EtcdManaged bool `yaml:"etcdManaged"`
					}
				}
				CloudLabels           map[string]string `yaml:"cloudLabels"`
				Role                  string
				SecurityGroupOverride string `yaml:"securityGroupOverride"`
			}
		}
		if err := spec.Decode(d.Data, &doc); err != nil {
			return want, fmt.Errorf("read the security groups of the load balancer: %w", err)
		}
		own := doc.Spec.SecurityGroupOverride
		switch {
		case doc.Kind == "Cluster":
			want.CiliumEtcd, want.Labels = doc.Spec.Networking.Cilium.EtcdManaged, doc.Spec.CloudLabels
			want.BalancerGroup = doc.Spec.API.LoadBalancer.SecurityGroupOverride
		case own == "":
		case doc.Spec.Role == string(cluster.RoleNode):
			want.WorkerGroups = append(want.WorkerGroups, own)
		case doc.Spec.Role == "Master" || doc.Spec.Role == string(cluster.RoleControlPlane):
			want.ControlPlaneGroups = append(want.ControlPlaneGroups, own)
		}
	}
	return want, nil
}

// ExposedPorts returns the load balancer ports that workers use in addition to the API's.
func ExposedPorts(want cloud.Exposure) []int {
	if want.CiliumEtcd {
		return []int{kops.ControllerPort, kops.CiliumEtcdPort}
	}
	return []int{kops.ControllerPort}
}

// DescribePorts returns "port 3988" or "ports 443 and 3988".
func DescribePorts(ports []int) string {
	if len(ports) == 1 {
		return "port " + strconv.Itoa(ports[0])
	}
	texts := lists.Map(ports, strconv.Itoa)
	return "ports " + strings.Join(texts[:len(texts)-1], ", ") + " and " + texts[len(texts)-1]
}
