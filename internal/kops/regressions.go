package kops

import (
	"fmt"
	"slices"
	"strings"
)

// regression is a defect in the first patches of [MigrationRelease] that harms some clusters.
type regression struct {
	fault Fault
	// cause returns what exposes a cluster to it; empty if nothing does.
	cause  func(Spec) string
	effect string
	link   string
}

var regressions = []regression{
	{DropsAuthenticatorSettings, findAuthenticatorSettings, "leaves those settings out of the authenticator's add-on, so users who sign in with IAM can lose access", "https://github.com/kubernetes/kops/issues/18619"},
	{IgnoresPrimaryInterface, findENIsWithNetworkd, "can make systemd-networkd ignore the primary network interface, which leaves Graviton4 nodes without DNS", "https://github.com/kubernetes/kops/pull/18642"},
	{ReadsHetznerDatacenter, findHetzner, "marks every server for a rolling update, also new ones", "https://github.com/kubernetes/kops/pull/18638"},
}

func findAuthenticatorSettings(s Spec) string {
	for range s.Cluster.At("authentication", "aws").Entries() {
		return "the spec has settings in authentication.aws"
	}
	return ""
}

func findHetzner(s Spec) string {
	if s.Cluster.At("cloudProvider").Text() == hetzner {
		return "the cluster is on Hetzner"
	}
	return ""
}

// findENIsWithNetworkd follows v1.36.1:nodeup/pkg/model/networking/eni_networking.go:126, which acts on Amazon Linux 2023 and on
// Debian from 12 on. It takes an image that it does not recognize for one of these. The machine type does not narrow it down:
// the interface's name, which decides, also depends on the version of systemd.
func findENIsWithNetworkd(s Spec) string {
	if network := s.Cluster.At("networking"); !network.At("amazonvpc").IsSet() && network.At("cilium", "ipam").Text() != "eni" {
		return ""
	}
	for _, g := range s.Groups {
		if os, known := OSOf(g.Spec.At("image").Text()); !known || os.Distribution == AmazonLinux || os.Distribution == Debian {
			return "the CNI attaches network interfaces to the nodes of " + g.Name
		}
	}
	return ""
}

// isIn reports whether a version has the defect. 1.37.0-alpha.1 has none of the fixes.
func (r regression) isIn(version string) bool {
	release, _ := ParseRelease(version)
	return release == MigrationRelease && PatchOf(version).Has(r.fault)
}

// HasKnownRegressions reports whether a version has defects that a later patch has fixed.
func HasKnownRegressions(version string) bool {
	return slices.ContainsFunc(regressions, func(r regression) bool { return r.isIn(version) })
}

// DescribeRegressions says how a version would harm a cluster; empty if no known regression applies to it.
func DescribeRegressions(version string, s Spec) string {
	var all []string
	for _, r := range regressions {
		if cause := r.cause(s); cause != "" && r.isIn(version) {
			all = append(all, fmt.Sprintf("%s, and this version %s (%s)", cause, r.effect, r.link))
		}
	}
	return strings.Join(all, "; ")
}
