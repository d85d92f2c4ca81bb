package iam

import (
	"cmp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
)

// ReadSpec reads what a manifest that [cluster.Parse] has accepted says about permissions. It reads both of kOps's API
// versions and ignores what it does not know.
func ReadSpec(manifest []byte) (Spec, error) {
	objects, err := cluster.Objects(manifest)
	if err != nil {
		return Spec{}, err
	}
	r := specReader{spec: Spec{Read: true}}
	for _, n := range objects {
		r.readClusterOrInstanceGroup(field{n})
	}
	return r.finish(), nil
}

// field is a part of a manifest; the zero value is one that is absent.
type field struct{ n *yaml.Node }

// at returns the field below, whatever the case of its letters: kOps's API versions spell some differently.
func (f field) at(path ...string) field {
	for _, name := range path {
		f = f.child(name)
	}
	return f
}

// child returns a field of a mapping: its own, or else that of the first mapping that a merge key brings in.
func (f field) child(name string) (found field) {
	n := f.node()
	if n == nil || n.Kind != yaml.MappingNode {
		return field{}
	}
	var merged []field
	for i := 0; i+1 < len(n.Content); i += 2 {
		switch key, value := n.Content[i], (field{n.Content[i+1]}); {
		case key.ShortTag() == "!!merge":
			merged = append(append(merged, value), value.list()...)
		case strings.EqualFold(key.Value, name):
			found = value
		}
	}
	for _, m := range merged {
		if found.n == nil {
			found = m.child(name)
		}
	}
	return found
}

// node returns the node itself, if an alias stands for it.
func (f field) node() *yaml.Node {
	if f.n != nil && f.n.Kind == yaml.AliasNode {
		return f.n.Alias
	}
	return f.n
}

func (f field) list() (items []field) {
	if n := f.node(); n != nil && n.Kind == yaml.SequenceNode {
		for _, c := range n.Content {
			items = append(items, field{c})
		}
	}
	return items
}

func (f field) text() (scalar string) {
	if n := f.node(); n != nil && n.Kind == yaml.ScalarNode && n.Tag != "!!null" {
		return n.Value
	}
	return ""
}

// isPresent reports whether a field is present; an empty object is, and null is not.
func (f field) isPresent() bool {
	n := f.node()
	return n != nil && n.Tag != "!!null"
}

// equalsBool reports whether a field has a truth value, in any of the words of YAML 1.1, which kOps reads: yes and off, too.
func (f field) equalsBool(want bool) bool {
	var value bool
	return f.text() != "" && f.node().Decode(&value) == nil && value == want
}

func (f field) isTrue() bool { return f.equalsBool(true) }

// or returns the first of two fields that is present.
func (f field) or(other field) field {
	if f.isPresent() {
		return f
	}
	return other
}

type specReader struct {
	spec   Spec
	warm   field // the cluster's warm pool, which groups inherit
	groups []field
}

func (r *specReader) enableFeatureIf(f Feature, on bool) {
	if on {
		r.spec = r.spec.With(f)
	}
}

func (r *specReader) readClusterOrInstanceGroup(doc field) {
	spec := doc.at("spec")
	switch doc.at("kind").text() {
	case "InstanceGroup":
		r.groups = append(r.groups, spec)
	case "Cluster":
		r.readNetworking(spec)
		r.readAddons(spec)
		r.readStores(spec)
		r.warm = spec.at("warmPool").or(spec.at("cloudProvider", "aws", "warmPool"))
	}
}

func (r *specReader) readNetworking(spec field) {
	network := spec.at("networking")
	ipv6 := strings.Contains(spec.at("nonMasqueradeCIDR").or(network.at("nonMasqueradeCIDR")).text(), ":")
	r.enableFeatureIf(IPv6, ipv6)
	r.enableFeatureIf(AmazonVPC, network.at("amazonVPC").isPresent())
	r.enableFeatureIf(CiliumENI, network.at("cilium", "ipam").text() == "eni")
	r.enableFeatureIf(Calico, network.at("calico").isPresent() && network.at("calico", "awsSrcDstCheck").text() != "DoNothing" && !ipv6)
	r.enableFeatureIf(KubeRouter, network.at("kubeRouter").isPresent())
	r.enableFeatureIf(Kindnet, network.at("kindnet").isPresent())
	r.enableFeatureIf(Kubenet, network.at("kubenet").isPresent())
}

// readAddons records which add-ons and options that need IAM permissions a cluster spec enables.
func (r *specReader) readAddons(spec field) {
	aws := spec.at("cloudProvider", "aws")
	r.spec.ServiceAccounts = spec.at("iam", "useServiceAccountExternalPermissions").isTrue()
	r.enableFeatureIf(Registry, spec.at("iam", "allowContainerRegistry").isTrue())
	r.enableFeatureIf(RegistryCache, spec.at("containerd", "useECRCredentialsForMirrors").isTrue())
	r.enableFeatureIf(Nvidia, spec.at("containerd", "nvidiaGPU", "enabled").isTrue())
	r.enableFeatureIf(Encryption, spec.at("encryptionConfig").isTrue())
	r.enableFeatureIf(Snapshots, spec.at("snapshotController", "enabled").isTrue())

	handler := spec.at("nodeTerminationHandler").or(aws.at("nodeTerminationHandler"))
	off := func(name string) bool { return handler.at(name).equalsBool(false) }
	// The handler is on by default, except with Karpenter (pkg/model/components/nodeterminationhandler.go:37 of
	// v1.35.2).
	r.enableFeatureIf(Termination, !off("enabled") && !off("enableSQSTerminationDraining") && (!spec.at("karpenter", "enabled").isTrue() || handler.at("enabled").isTrue()))

	balancers := spec.at("awsLoadBalancerController").or(aws.at("loadBalancerController"))
	if balancers.at("enabled").isTrue() {
		r.enableFeatureIf(Balancers, true)
		r.enableFeatureIf(WAF, balancers.at("enableWAF").isTrue())
		r.enableFeatureIf(WAFv2, balancers.at("enableWAFv2").isTrue())
		r.enableFeatureIf(Shield, balancers.at("enableShield").isTrue())
	}
	r.enableFeatureIf(ManagedGroups, spec.at("cloudConfig", "nlbSecurityGroupMode").or(aws.at("nlbSecurityGroupMode")).text() == "Managed")
}

// bucketPath returns the place of a URL on S3 as BUCKET/PATH; empty if it is elsewhere.
func bucketPath(url string) string {
	path, ok := strings.CutPrefix(strings.TrimRight(url, "/"), "s3://")
	if !ok || strings.ContainsAny(path, "*?$") {
		return ""
	}
	return path
}

// readStores records where keys, secrets and backups are, if the spec puts them outside the cluster's configuration.
func (r *specReader) readStores(spec field) {
	store := spec.at("configStore")
	base := bucketPath(spec.at("configBase").or(store.at("base")).text())
	for _, f := range []field{spec.at("keyStore").or(store.at("keypairs")), spec.at("secretStore").or(store.at("secrets"))} {
		if path := bucketPath(f.text()); path != "" && !strings.HasPrefix(path+"/", base+"/") {
			r.spec.Stores = append(r.spec.Stores, path)
		}
	}
	if zone := spec.at("dnsZone").text(); zone != "" && !strings.Contains(zone, ".") {
		r.spec.Zone = strings.TrimPrefix(strings.TrimPrefix(zone, "/"), "hostedzone/")
	}
	for _, c := range spec.at("etcdClusters").list() {
		if place := cmp.Or(bucketPath(c.at("backups", "backupStore").text()), c.at("name").text()); place != "" {
			r.spec.Etcd = append(r.spec.Etcd, place)
		}
	}
}

// finish adds the features that instance groups enable, and returns the result.
func (r *specReader) finish() Spec {
	for _, g := range r.groups {
		r.enableFeatureIf(Nvidia, g.at("containerd", "nvidiaGPU", "enabled").isTrue())
		r.enableFeatureIf(FloatingIPs, hasFloatingIPHook(g))
		own := g.at("warmPool")
		// Without a size a pool is on; a group inherits what it does not say (pkg/apis/kops/cluster.go:1179 of v1.36.2).
		size := own.at("maxSize").or(r.warm.at("maxSize")).text()
		hook := own.at("enableLifecycleHook").isTrue() || r.warm.at("enableLifecycleHook").isTrue()
		if !own.or(r.warm).isPresent() || size == "0" || !hook {
			continue
		}
		role := cluster.Role(g.at("role").text())
		r.enableFeatureIf(WarmPools, role == cluster.RoleNode)
		r.enableFeatureIf(WarmServers, role == cluster.RoleAPIServer)
	}
	return r.spec
}
