package kops

// EtcdCluster is an etcd cluster that has a member on every control-plane node.
type EtcdCluster struct {
	Name string
	Port uint16 // for clients
}

// EtcdOutsideReadiness returns the etcd clusters whose member on a node can be down while that node's API server is ready.
//
// The pod of etcd-manager has no probe, and is ready while it waits for a volume. The API server's readiness probe is /healthz
// (v1.36.2:nodeup/pkg/model/kube_apiserver.go:665), which reads from the member of main on its own node. It includes events and
// leases from Kubernetes 1.34 on (kubernetes/kubernetes#129438), and never cilium, which the API server does not use.
func (s Spec) EtcdOutsideReadiness() (clusters []EtcdCluster) {
	checksOverrides := parseSemver(s.Cluster.At("kubernetesVersion").Text()).atLeast(1, 34)
	for _, etcd := range s.Cluster.At("etcdClusters").Items() {
		// kOps accepts no other names (v1.36.2:pkg/model/components/etcdmanager/model.go, PortsForCluster).
		switch name := etcd.At("name").Text(); {
		case name == "cilium":
			clusters = append(clusters, EtcdCluster{name, CiliumEtcdPort})
		case name == "events" && !checksOverrides:
			clusters = append(clusters, EtcdCluster{name, EventsEtcdPort})
		case name == "leases" && !checksOverrides:
			clusters = append(clusters, EtcdCluster{name, LeasesEtcdPort})
		}
	}
	return clusters
}

// EtcdVolumeTagPrefix and the name of an etcd cluster are the key of a tag on its volumes on AWS. The value is MEMBER/ALL-MEMBERS
// (v1.36.2:pkg/model/master_volumes.go:170).
const EtcdVolumeTagPrefix = "k8s.io/etcd/"

// EtcdMember is a member of an etcd cluster. Each has one volume.
type EtcdMember struct{ Etcd, Name string }

// VolumeName returns the name by which kOps finds the member's volume on AWS (v1.36.2:pkg/model/master_volumes.go:68).
func (m EtcdMember) VolumeName(cluster string) string {
	return m.Name + ".etcd-" + m.Etcd + "." + cluster
}

// EtcdMembers returns the members of all etcd clusters.
func (s Spec) EtcdMembers() (all []EtcdMember) {
	for _, etcd := range s.Cluster.At("etcdClusters").Items() {
		for _, m := range etcd.At("etcdMembers").Items() {
			all = append(all, EtcdMember{Etcd: etcd.At("name").Text(), Name: m.At("name").Text()})
		}
	}
	return all
}

// EtcdMemberOf returns the name of the member of an etcd cluster that runs in an instance group; "" if there is none.
func (s Spec) EtcdMemberOf(etcdName, group string) string {
	for _, etcd := range s.Cluster.At("etcdClusters").Items() {
		for _, m := range etcd.At("etcdMembers").Items() {
			if etcd.At("name").Text() == etcdName && m.At("instanceGroup").Text() == group {
				return m.At("name").Text()
			}
		}
	}
	return ""
}

// GroupOfEtcdManagerLeader returns the instance group of the member of main with the lowest name, whose etcd-manager leads while it is up
// (kubernetes-sigs/etcd-manager v3.0.20260707:pkg/controller/controller.go:210). It is empty if the spec has no such member.
func (s Spec) GroupOfEtcdManagerLeader() (group string) {
	lowest := ""
	for _, etcd := range s.Cluster.At("etcdClusters").Items() {
		for _, m := range etcd.At("etcdMembers").Items() {
			name := m.At("name").Text()
			if etcd.At("name").Text() == "main" && (lowest == "" || name < lowest) {
				lowest, group = name, m.At("instanceGroup").Text()
			}
		}
	}
	return group
}
