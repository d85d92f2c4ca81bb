package kops

import (
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/lists"
)

// fix returns the edits that prepare a cluster for a change, given the places that its condition found.
type fix func(c Cluster, found []place) []Edit

// removeFound removes the fields, and the entries of lists and maps, that were found.
func removeFound(c Cluster, found []place) (edits []Edit) {
	var fields []place
	entries := map[place][]string{}
	for _, p := range found {
		field := place{group: p.group, path: p.path}
		if entries[field] == nil {
			fields = append(fields, field)
		}
		entries[field] = append(entries[field], p.entry)
	}

	for _, p := range fields {
		edit := UnsetField(p.group, p.path)
		if !slices.Contains(entries[p], "") {
			edit.value = without(c.Spec.fieldAt(p.group, p.path), entries[p])
		}
		edits = append(edits, edit)
	}

	return edits
}

// without returns a list without some items, or a map without some keys; nil if nothing remains.
func without(f Field, entries []string) *yaml.Node {
	rest := &yaml.Node{Kind: f.node.Kind}
	for _, item := range f.Items() {
		if !slices.Contains(entries, item.Text()) {
			rest.Content = append(rest.Content, item.node)
		}
	}
	for key, value := range f.Entries() {
		if !slices.Contains(entries, key) {
			rest.Content = append(rest.Content, scalar(key), value.node)
		}
	}

	if len(rest.Content) == 0 {
		return nil
	}
	return rest
}

// setFound gives the fields that were found a value.
func setFound(value string) fix {
	return func(_ Cluster, found []place) []Edit {
		return lists.Map(found, func(p place) Edit { return SetField(p.group, p.path, value) })
	}
}

// set gives the cluster's field at a dotted path a value.
func set(dotted, value string) fix {
	return func(Cluster, []place) []Edit { return []Edit{SetField("", "spec."+dotted, value)} }
}

func addNodeAuthorizer(c Cluster, found []place) []Edit {
	modes := lists.Union([]string{"Node", "RBAC"}, strings.Split(c.field("kubeAPIServer.authorizationMode").Text(), ","))
	return setFound(strings.Join(modes, ","))(c, found)
}

func keepIssuer(c Cluster, found []place) []Edit {
	return set("kubeAPIServer.serviceAccountIssuer", "https://"+c.field("masterInternalName").Text())(c, found)
}

// keepServiceRange sets the range that kOps has derived: the first eighth of spec.nonMasqueradeCIDR, and at most a /12
// (v1.27.3:upup/pkg/fi/cloudup/populate_cluster_spec.go, assignSubnets).
func keepServiceRange(c Cluster, found []place) []Edit {
	all, err := netip.ParsePrefix(c.field("nonMasqueradeCIDR").Text())
	if err != nil {
		return nil
	}

	services := netip.PrefixFrom(all.Masked().Addr(), max(all.Bits()+3, 12))
	return set("serviceClusterIPRange", services.String())(c, found)
}

// moveAdmissionControl moves the plugins of admissionControl to enableAdmissionPlugins.
func moveAdmissionControl(c Cluster, found []place) []Edit {
	texts := func(dotted string) []string { return lists.Map(c.field(dotted).Items(), Field.Text) }
	plugins := lists.Union(texts("kubeAPIServer.enableAdmissionPlugins"), texts("kubeAPIServer.admissionControl"))
	if len(plugins) == 0 {
		return removeFound(c, found)
	}

	return append(removeFound(c, found), setList("spec.kubeAPIServer.enableAdmissionPlugins", plugins))
}

// removeContainerdPin removes each containerd.version that was found, with the fields beside it that belong to that version.
func removeContainerdPin(c Cluster, found []place) (edits []Edit) {
	for _, p := range found {
		for _, path := range []string{"spec.containerd.version", "spec.containerd.runc", "spec.containerd.packages"} {
			if c.Spec.fieldAt(p.group, path).IsSet() {
				edits = append(edits, UnsetField(p.group, path))
			}
		}
	}

	return edits
}
