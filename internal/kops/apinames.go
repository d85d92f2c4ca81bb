package kops

import (
	"net/netip"
	"slices"
	"strings"
)

// OwnAPINames returns the DNS names by which the operator's clients may reach the API of a gossip cluster: those of the spec, and some
// others. kOps creates no record for them. It leaves out addresses, wildcards, and the names that AWS or the cluster itself resolves.
func (s Spec) OwnAPINames(others ...string) []string {
	names := append(slices.Clone(others), s.Cluster.At("masterPublicName").Text(), s.Cluster.At("api", "publicName").Text())
	for _, san := range s.Cluster.At("additionalSans").Items() {
		names = append(names, san.Text())
	}
	for i, name := range names {
		names[i] = strings.ToLower(strings.TrimSuffix(name, "."))
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		_, err := netip.ParseAddr(name)
		return err == nil || !strings.Contains(name, ".") || strings.Contains(name, "*") || strings.HasPrefix(name, "kubernetes.default") ||
			slices.ContainsFunc([]string{".k8s.local", ".amazonaws.com", ".amazonaws.com.cn"}, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
	})
}
