package cloud

import "strings"

// RunsNode reports whether the Kubernetes Node with this name and spec.providerID is the instance's. That is the only reliable
// link between the two: a Node has the label kops.k8s.io/instancegroup only if its instance group's spec.nodeLabels has it.
func (i Instance) RunsNode(name, providerID string) bool {
	is := func(s string) bool { return s != "" && (name == s || strings.HasSuffix(providerID, "/"+s)) }
	return is(i.ID) || is(i.Name)
}
