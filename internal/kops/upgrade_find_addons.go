package kops

// hasCalico332 selects the patches whose Calico enforces ClusterNetworkPolicies, in place of AdminNetworkPolicies.
func hasCalico332(p Patch) bool { return parseSemver(p.calico).atLeast(3, 32) }

// DropsAdminPolicies reports whether Calico stops enforcing AdminNetworkPolicies and BaselineAdminNetworkPolicies when a version of kOps
// updates a cluster that last has updated (https://github.com/kubernetes/kops/pull/18969). Pinning an older Calico does not keep them,
// since its ClusterRole no longer allows it to list them.
func (s Spec) DropsAdminPolicies(last, version string) bool {
	calico := s.Cluster.At("networking", "calico")
	hasDroppedThem := hasCalico332(PatchOf(last)) || parseSemver(calico.At("version").Text()).atLeast(3, 32)

	return calico.IsSet() && !hasDroppedThem && hasCalico332(PatchOf(version))
}

// findCalicoPinnedToAnotherMinor finds a pin, if the update brings the manifest of another minor version than the pinned one.
func findCalicoPinnedToAnotherMinor(s subject) []match {
	pin := s.field("networking", "calico", "version")
	next := parseSemver(s.next.calico)

	return pin.when(pin.IsSet() && !next.hasMinorOf(parseSemver(s.last.calico)) && !next.hasMinorOf(parseSemver(pin.Text())))
}

// hasCertManager121 selects the patches whose cert-manager has the changes of https://github.com/kubernetes/kops/pull/18997.
func hasCertManager121(p Patch) bool { return parseSemver(p.certManager).atLeast(1, 21) }

// findUpgradeToCertManager121 finds a cert-manager that kOps installs, and has not yet upgraded.
func findUpgradeToCertManager121(s subject) []match {
	enabled := s.field("certManager", "enabled")
	return enabled.when(enabled.IsTrue() && !s.field("certManager", "managed").IsFalse() && !hasCertManager121(s.last))
}

// findTokenRequestRole finds a cert-manager that has the Role cert-manager-tokenrequest. That of kOps 1.34 never had it.
func findTokenRequestRole(s subject) []match {
	if parseSemver(s.last.certManager).before(1, 19) {
		return nil
	}
	return findUpgradeToCertManager121(s)
}
