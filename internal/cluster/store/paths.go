package store

import "strings"

// Paths returns the keys of one cluster's objects, relative to the store's base. The value is the cluster's name.
type Paths string

// Config is the cluster's spec as last edited.
func (l Paths) Config() string { return string(l) + "/config" }

// CompletedSpec is the spec with all defaults applied, as the last update of kOps wrote it.
func (l Paths) CompletedSpec() string { return string(l) + "/cluster-completed.spec" }

// KopsVersion holds the kOps version that last updated the cluster.
func (l Paths) KopsVersion() string { return string(l) + "/kops-version.txt" }

// Groups is the prefix of the instance groups.
func (l Paths) Groups() string { return string(l) + "/instancegroup" }

// Group is an instance group's spec.
func (l Paths) Group(name string) string { return l.Groups() + "/" + name }

// NodeConfigs is the prefix of the nodes' boot configurations.
func (l Paths) NodeConfigs() string { return string(l) + "/igconfig" }

// NodeConfig is the boot configuration of a group's nodes. The role is spelled as kOps does in keys: control-plane, node,
// apiserver or bastion.
func (l Paths) NodeConfig(role, group string) string {
	return l.NodeConfigs() + "/" + role + "/" + group + "/nodeupconfig.yaml"
}

// NodeupScript is the user-data of a group that Karpenter manages.
func (l Paths) NodeupScript(group string) string {
	return l.NodeConfigs() + "/node/" + group + "/nodeupscript.sh"
}

// Addons is the prefix of the add-ons' manifests.
func (l Paths) Addons() string { return string(l) + "/addons" }

// BootstrapChannel lists the add-ons that the control plane applies.
func (l Paths) BootstrapChannel() string { return l.Addons() + "/bootstrap-channel.yaml" }

// EtcdManifest returns the key of the static pod that runs an etcd cluster's member in an instance group.
func (l Paths) EtcdManifest(etcd, group string) string {
	return string(l) + "/manifests/etcd/" + etcd + "-" + group + ".yaml"
}

// Muster is the key of one of Muster's own objects for the cluster. They are stored under backups, which `kops delete
// cluster` deletes too; that command refuses a cluster with files that it does not know. Package moved reads the
// objects that are below CLUSTER/muster instead.
func (l Paths) Muster(parts ...string) string {
	return string(l) + "/backups/muster/" + strings.Join(parts, "/")
}

// Fleets is the top-level folder in which Muster keeps one object for each fleet.
const Fleets = "muster-fleets"
