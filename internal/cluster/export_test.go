package cluster

import "github.com/muster-dev/muster/internal/kops"

// PublishesDNSRecords reports whether kOps of the given release writes the
// cluster's names to hosted DNS. Up to 1.36 no gossip name ever gets there.
func (c *Cluster) PublishesDNSRecords(r kops.Release) bool {
	return !c.UsesNoneDNS() && !c.UsesLegacyGossip(r)
}

// UsesPublicDNS is kOps's test of the same name, true also when the spec names
// no DNS type. Up to 1.35 it holds for gossip clusters too. So it does in 1.37,
// but a gossip cluster does not get that far there.
func (c *Cluster) UsesPublicDNS(r kops.Release) bool {
	return (c.DNSType == DNSPublic || c.DNSType == "") && c.hostedTestApplies(r)
}

// UsesPrivateDNS is kOps's test of the same name, with the same exception for
// gossip clusters as [Cluster.UsesPublicDNS].
func (c *Cluster) UsesPrivateDNS(r kops.Release) bool {
	return c.DNSType == DNSPrivate && c.hostedTestApplies(r)
}

func (c *Cluster) hostedTestApplies(r kops.Release) bool {
	return r <= kops.Release135 || !c.UsesLegacyGossip(r)
}
