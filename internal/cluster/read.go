package cluster

import (
	"cmp"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// manifest is the documents of a file by kind.
type manifest struct {
	clusters []field
	groups   []field
}

// addDocument adds one document to the manifest. An item of a List is a document too, but not another List.
func (r *reader) addDocument(root field, m *manifest, item bool) {
	if !root.present() {
		return
	}
	if root.node.Kind == yaml.SequenceNode && !item && containsObjects(root) { // what kops get -o json prints
		r.addItems(root, m)
		return
	}
	if !isMapping(root.node) {
		r.errorf(root.line(), "document is %s; a kOps document is a mapping that begins with apiVersion and kind", describeNodeKind(root.node))
		return
	}
	kind := root.at("kind")
	switch name := kind.text(); name {
	case KindCluster:
		if r.checkAPIVersion(root, name) {
			m.clusters = append(m.clusters, root)
		}
	case KindGroup:
		if r.checkAPIVersion(root, name) {
			m.groups = append(m.groups, root)
		}
	case "List":
		if item {
			kind.errorf("is a List inside a List; write the documents one after another, with --- between them")
			return
		}
		r.addItems(root.at("items"), m)
	case "":
		r.errorf(root.line(), "document has no kind; write kind: Cluster or kind: InstanceGroup")
	default:
		if !IsIgnoredKind(root.at("apiVersion").text(), name) {
			kind.errorf("is %q; keep only the Cluster and InstanceGroup documents of %s", humanize.Short(name), apiGroup)
		}
	}
}

// addItems adds the elements of a list as documents.
func (r *reader) addItems(list field, m *manifest) {
	for _, it := range list.list() {
		it.path = ""
		r.addDocument(it, m, true)
	}
}

// containsObjects reports whether a list has elements that are objects of Kubernetes.
func containsObjects(list field) bool {
	return slices.ContainsFunc(list.node.Content, func(n *yaml.Node) bool {
		n = resolve(n)
		return n != nil && isMapping(n) && slices.ContainsFunc(n.Content, func(key *yaml.Node) bool { return key.Value == "apiVersion" })
	})
}

// The kinds of documents that describe a cluster.
const (
	KindCluster = "Cluster"
	KindGroup   = "InstanceGroup"
)

// IsIgnoredKind reports whether a manifest may contain a document that is neither Cluster nor InstanceGroup: "kops get
// all" also prints the administrator's SSH key and the add-on objects, which may be of any kind that is not kOps's.
func IsIgnoredKind(apiVersion, kind string) bool {
	group, _, _ := strings.Cut(apiVersion, "/")
	return kind == "SSHCredential" || apiVersion != "" && group != "kops.k8s.io" && group != "kops"
}

// checkAPIVersion reports whether the document's API version is supported, and records an error if not.
func (r *reader) checkAPIVersion(root field, kind string) bool {
	version := root.at("apiVersion")
	switch v := version.text(); v {
	case apiGroup, apiGroupLegacy:
		return true
	case "":
		r.errorf(root.line(), "%s has no apiVersion; write apiVersion: %s", kind, apiGroup)
	case "kops.k8s.io/v1alpha3":
		version.errorf(`is %q, which is internal to kOps; use %s, which "kops get --name NAME -o yaml" prints`, v, apiGroup)
	default:
		version.errorf("is %q; muster reads %s", humanize.Short(v), apiGroup)
	}
	return false
}

// readManifest reads the documents, then validates them together.
func (r *reader) readManifest(m *manifest) *Cluster {
	if len(m.clusters) == 0 {
		if len(r.errs) == 0 {
			r.errorf(0, `no Cluster document among %d; add the one that "kops get cluster --name NAME -o yaml" prints`, len(m.groups))
		}
		return nil
	}
	first := m.clusters[0]
	for _, other := range m.clusters[1:] {
		r.errorf(other.line(), "second Cluster document, the first is %s; keep one cluster per file", r.describeOtherLine(first.line(), other.line()))
	}
	c := r.readCluster(first)
	byDefault := rollingUpdate(first.at("spec"), RollingUpdate{})
	for _, root := range m.groups {
		c.Groups = append(c.Groups, r.readGroup(root, c.Name, byDefault))
		c.SetsInotifyWatches = c.SetsInotifyWatches || setsInotifyWatches(root)
	}
	if len(r.errs) > 0 {
		return nil
	}
	for _, f := range c.validate(r.describeOtherLine) {
		r.errorf(f.line, "%s", f.msg)
	}
	r.collectUnknownFields(c, first, KindCluster, "")
	for i, root := range m.groups {
		r.collectUnknownFields(c, root, KindGroup, c.Groups[i].Name)
	}
	return c
}

// groupName matches the names of instance groups. kOps requires only that a group has one
// (v1.36.2:pkg/apis/kops/validation/instancegroup.go:56), but the name becomes a path and an argument of commands.
var groupName = regexp.MustCompile(`^\w[\w.-]{0,252}$`)

func (r *reader) readName(root field, kind string) (name string, line int) {
	f := root.at("metadata").at("name")
	switch name = f.text(); {
	case name == "":
		r.errorf(root.line(), "%s has no metadata.name; add one", kind)
		return "", root.line()
	case kind == KindGroup && !groupName.MatchString(name):
		f.errorf("is %q; the name of an instance group has letters, digits, hyphens, underscores and dots, such as nodes-us-east-1a", humanize.Short(name))
	case kind == KindCluster && !isDNSName(name):
		f.errorf("is %q; a name has lower-case letters, digits, hyphens and dots, such as atlas.k8s.local", humanize.Short(name))
	}
	return name, f.line()
}

func (r *reader) readCluster(root field) *Cluster {
	spec := root.at("spec")
	networking := spec.at("networking")
	c := &Cluster{
		Cloud:             r.readCloud(root, spec.at("cloudProvider")),
		KubernetesVersion: spec.at("kubernetesVersion").text(),
		DNSType:           readDNSType(spec, networking),
		API:               readAPI(spec),
		NonMasqueradeCIDR: eitherSpelling(spec.at("nonMasqueradeCIDR"), networking.at("nonMasqueradeCIDR")).prefix(),

		ExternalDNSProvider: eitherSpelling(spec.at("externalDns"), spec.at("externalDNS")).at("provider").text(),

		Gossip:              readGossipConfig(spec.at("gossipConfig"), false),
		DNSControllerGossip: readGossipConfig(spec.at("dnsControllerGossipConfig"), false),

		Terraform:  spec.at("target").at("terraform").present(),
		Generation: root.at("metadata").at("generation").text(),
	}
	azure := spec.at("cloudConfig").at("azure")
	c.Place = Place{Project: spec.at("project").text(), Subscription: azure.at("subscriptionId").text(), ResourceGroup: azure.at("resourceGroupName").text()}
	openStack := spec.at("cloudConfig").at("openstack")
	c.Place.Unverified, c.Place.Octavia = openStack.at("insecureSkipVerify").boolean(), openStack.at("loadbalancer").present()
	c.VPCPodNetwork, c.StartupScript = cniWithVPCPodAddresses(networking), spec.at("cloudConfig").at("gceUseStartupScript").boolean()
	c.Networking = networkingProvider(networking)
	c.HasSysctls, c.SetsInotifyWatches = len(spec.at("sysctlParameters").list()) > 0, setsInotifyWatches(root)
	c.Name, c.Line = r.readName(root, "Cluster")
	if p := eitherSpelling(spec.at("networkCIDR"), networking.at("networkCIDR")).prefix(); p.IsValid() {
		c.NetworkCIDRs = append(c.NetworkCIDRs, p)
	}
	for _, f := range eitherSpelling(spec.at("additionalNetworkCIDRs"), networking.at("additionalNetworkCIDRs")).list() {
		if p := f.prefix(); p.IsValid() {
			c.NetworkCIDRs = append(c.NetworkCIDRs, p)
		}
	}
	for _, f := range eitherSpelling(spec.at("subnets"), networking.at("subnets")).list() {
		s := Subnet{
			Name: f.at("name").text(),
			CIDR: f.at("cidr").prefix(),
			Zone: f.at("zone").text(),
			Type: f.at("type").text(),
			Line: f.line(),
		}
		if s.Name == "" {
			f.errorf("has no name; give each subnet one")
		}
		c.Subnets = append(c.Subnets, s)
	}
	return c
}

func cniWithVPCPodAddresses(networking field) (cniName string) {
	switch {
	case eitherSpelling(networking.at("amazonvpc"), networking.at("amazonVPC")).present():
		return "Amazon VPC CNI"
	case networking.at("cilium").at("ipam").text() == "eni":
		return "Cilium with ipam: eni"
	}
	return ""
}

// networkingProvider returns kubenet if the spec selects none, as kOps does (v1.36.2:pkg/model/components/networking.go).
func networkingProvider(networking field) string {
	for _, key := range []string{"amazonvpc", "amazonVPC", "calico", "canal", "cilium", "cni", "external", "flannel", "gce", "gcp", "kindnet", "kopeio", "kuberouter", "kubeRouter", "weave"} {
		if networking.at(key).present() {
			return strings.ToLower(key)
		}
	}
	return "kubenet"
}

// Clouds returns the clouds that a spec may name, sorted.
func Clouds() []Cloud {
	return []Cloud{AWS, Azure, DigitalOcean, GCE, Hetzner, Linode, Metal, OpenStack, Scaleway}
}

// readCloud reads spec.cloudProvider: a name, or a mapping with one cloud as its
// only key.
func (r *reader) readCloud(root, f field) Cloud {
	known := Clouds()
	if !f.present() {
		r.errorf(root.line(), "Cluster has no spec.cloudProvider; kOps knows %s", joinWithCommas(known))
		return ""
	}
	if !isMapping(f.node) {
		return oneOf(f, known...)
	}
	keys := slices.Sorted(maps.Keys(r.index(f)))
	if len(keys) != 1 {
		f.errorf("names %d clouds; name one of %s", len(keys), joinWithCommas(known))
		return ""
	}
	cloud := Cloud(keys[0])
	if !slices.Contains(known, cloud) {
		f.errorf("is %q; kOps knows %s", humanize.Short(keys[0]), joinWithCommas(known))
		return ""
	}
	return cloud
}

func joinWithCommas[T ~string](values []T) string {
	return strings.Join(lists.Strings(values), ", ")
}

// readDNSType reads topology.dns, as an object with a type or as the bare type. Below spec.networking it counts only if
// the whole spec is in kOps's internal form, which cloudProvider shows. Otherwise kOps ignores it, and the nodes keep
// gossiping.
func readDNSType(spec, networking field) DNSType {
	dns := spec.at("topology").at("dns")
	if cloud := spec.at("cloudProvider"); dns.present() || cloud.present() && isMapping(cloud.node) {
		dns = eitherSpelling(dns, networking.at("topology").at("dns"))
	}
	if dns.present() && isMapping(dns.node) {
		dns = dns.at("type")
	}
	return oneOf(dns, DNSPublic, DNSPrivate, DNSNone)
}

func readAPI(spec field) API {
	f := spec.at("api")
	a := API{DNS: f.at("dns").present()}
	public := eitherSpelling(spec.at("masterPublicName"), f.at("publicName"))
	if a.PublicName = public.text(); a.PublicName != "" && !isIPOrDNSName(a.PublicName) {
		public.errorf("is %q, neither a DNS name nor an address; write one, such as api.atlas.k8s.local", humanize.Short(a.PublicName))
	}
	if lb := f.at("loadBalancer"); lb.present() {
		a.LoadBalancer = &LoadBalancer{
			Type:              oneOf(lb.at("type"), LoadBalancerPublic, LoadBalancerInternal),
			Class:             oneOf(lb.at("class"), LoadBalancerClassic, LoadBalancerNetwork),
			UseForInternalAPI: eitherSpelling(lb.at("useForInternalApi"), lb.at("useForInternalAPI")).boolean(),
			EndsTLS:           lb.at("sslCertificate").text() != "",
		}
		if log := lb.at("accessLog"); log.present() {
			interval, _ := log.at("interval").count()
			a.LoadBalancer.AccessLog = &AccessLog{Interval: interval, Bucket: log.at("bucket").text(), BucketPrefix: log.at("bucketPrefix").text()}
		}
	}
	for _, name := range eitherSpelling(spec.at("additionalSans"), f.at("additionalSANs")).list() {
		a.AdditionalSANs = append(a.AdditionalSANs, name.text())
	}
	for _, access := range eitherSpelling(spec.at("kubernetesApiAccess"), f.at("access")).list() {
		if s := access.text(); strings.HasPrefix(s, "pl-") {
			a.AccessLists = append(a.AccessLists, s)
		} else if p := access.prefix(); p.IsValid() {
			a.Access = append(a.Access, p)
		}
	}
	return a
}

func setsInotifyWatches(root field) bool {
	return slices.ContainsFunc(root.at("spec").at("sysctlParameters").list(), func(f field) bool { return kops.IsInotifyWatches(f.text()) })
}

func isIPOrDNSName(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	return isDNSName(strings.ToLower(strings.TrimSuffix(s, ".")))
}

func readGossipConfig(f field, secondary bool) *GossipConfig {
	if !f.present() {
		return nil
	}
	protocol := f.at("protocol")
	g := &GossipConfig{
		Protocol:      oneOf(protocol, ProtocolMesh, ProtocolMemberlist),
		ProtocolEmpty: protocol.isEmptyText(),
		Listen:        f.at("listen").addrPort(false),
		Seed:          f.at("seed").addrPort(true),
		Secret:        NewSecret(f.at("secret").text()),
	}
	if !secondary {
		g.Secondary = readGossipConfig(f.at("secondary"), true)
	}
	return g
}

func (r *reader) readGroup(root field, clusterName string, byDefault RollingUpdate) Group {
	g := Group{Generation: root.at("metadata").at("generation").text()}
	g.Name, g.Line = r.readName(root, "InstanceGroup")
	root.owner = "instance group: "
	if g.Name != "" {
		root.owner = "instance group " + strconv.Quote(humanize.Short(g.Name)) + ": "
	}
	label := root.at("metadata").at("labels").at(clusterLabel)
	stored := false
	if label.present() {
		p, _ := r.locateLine(label.line())
		stored = p.Stored
	}
	if s := label.text(); s != "" && clusterName != "" && s != clusterName && !stored {
		label.errorf("is %q, but the Cluster document is %q; keep only one cluster's instance groups in the file", humanize.Short(s), humanize.Short(clusterName))
	}
	spec := root.at("spec")
	g.Role = r.readRole(root, spec.at("role"), g.Name)
	g.MachineType = spec.at("machineType").text()
	g.MinSize, g.MaxSize = readSizes(spec.at("minSize"), spec.at("maxSize"), g.Role)
	for _, f := range spec.at("subnets").list() {
		g.Subnets = append(g.Subnets, f.text())
	}
	public := eitherSpelling(spec.at("associatePublicIp"), spec.at("associatePublicIP"))
	g.NoPublicIP = public.present() && !public.boolean()
	for _, external := range spec.at("externalLoadBalancers").list() {
		if name := external.at("loadBalancerName").text(); name != "" {
			g.ClassicBalancers = append(g.ClassicBalancers, name)
		}
	}
	g.Profile = spec.at("iam").at("profile").text()
	g.Image = spec.at("image").text()
	g.RollingUpdate = rollingUpdate(spec, byDefault)
	g.Karpenter = spec.at("manager").text() == "Karpenter"
	for _, f := range spec.at("suspendProcesses").list() {
		g.SuspendProcesses = append(g.SuspendProcesses, f.text())
	}
	g.ExternalLoadBalancers = len(spec.at("externalLoadBalancers").list()) > 0
	g.readUserData(spec.at("additionalUserData").list())
	return g
}

// rollingUpdate returns u with the fields that spec.rollingUpdate sets.
func rollingUpdate(spec field, u RollingUpdate) RollingUpdate {
	f := spec.at("rollingUpdate")
	u.MaxSurge = cmp.Or(f.at("maxSurge").text(), u.MaxSurge)
	u.MaxUnavailable = cmp.Or(f.at("maxUnavailable").text(), u.MaxUnavailable)
	if drain := f.at("drainAndTerminate"); drain.present() {
		u.Manual = !drain.boolean()
	}
	return u
}

func (r *reader) readRole(root, f field, group string) Role {
	const known = "kOps knows ControlPlane (or Master), Node, APIServer, Bastion"
	switch s := f.text(); s {
	case "":
		r.errorf(root.line(), "instance group %q has no spec.role; %s", humanize.Short(group), known)
		return ""
	case "Master":
		return RoleControlPlane
	case string(RoleControlPlane), string(RoleNode), string(RoleAPIServer), string(RoleBastion):
		return Role(s)
	default:
		r.errorf(f.line(), "instance group %q has role %q; %s", humanize.Short(group), humanize.Short(s), known)
		return ""
	}
}

// readSizes reads the bounds and applies kOps's defaults to missing ones.
func readSizes(minField, maxField field, role Role) (minSize, maxSize int) {
	byDefault := 2
	if role == RoleControlPlane || role == RoleBastion {
		byDefault = 1
	}
	lower, hasMin := minField.count()
	upper, hasMax := maxField.count()
	switch {
	case !hasMin && !hasMax:
		return byDefault, byDefault
	case !hasMin:
		return min(byDefault, upper), upper
	case !hasMax:
		return lower, max(byDefault, lower)
	}
	if lower > upper {
		minField.errorf("is %d, more than maxSize %d; raise maxSize or lower minSize", lower, upper)
	}
	return lower, upper
}
