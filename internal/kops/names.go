package kops

import (
	"encoding/base32"
	"hash/fnv"
	"strings"
)

// The prefixes that precede a cluster's name in its DNS names.
const (
	APIPrefix         = "api."
	APIInternalPrefix = "api.internal."
	ControllerPrefix  = "kops-controller.internal."
)

// Truncate shortens a name to 32 characters with a hash of all of it, as kOps does (pkg/truncate/truncate.go). The result
// may have two dashes in a row, which AWS takes.
func Truncate(name string) string { return withHash(name, 32) }

// limitLength shortens a name with a hash only if it is too long, as kOps does on GCE.
func limitLength(name string, most int) string {
	if len(name) <= most {
		return name
	}
	return withHash(name, most)
}

func withHash(name string, most int) string {
	h := fnv.New32a()
	h.Write([]byte(name)) // never fails
	hash := strings.ToLower(base32.HexEncoding.EncodeToString(h.Sum(nil)))[:6]
	return name[:min(len(name), most-1-len(hash))] + "-" + hash
}

// AWSName returns kOps's name for a load balancer or a target group on AWS, such as api or kops-controller.
func AWSName(what, cluster string) string {
	return Truncate(what + "-" + strings.ReplaceAll(cluster, ".", "-"))
}

// The names of add-ons in the bootstrap channel.
const (
	ControllerAddon    = "kops-controller.addons.k8s.io"
	DNSControllerAddon = "dns-controller.addons.k8s.io"
	// AutoscalerAddon lists only the node groups that an update is limited to (v1.36.2:upup/pkg/fi/cloudup/template_functions.go:1124).
	AutoscalerAddon = "cluster-autoscaler.addons.k8s.io"
)

// NeedsUpdateAnnotation marks a Node for kops rolling-update cluster to replace.
const NeedsUpdateAnnotation = "kops.k8s.io/needs-update"

// ChangesSelectors reports whether an add-on's Deployments and DaemonSets have other selectors in kOps 1.36 than before, so that neither release
// can apply it over the other's. From kOps 1.34.0 to 1.36.2, no others have (upup/models/cloudup/resources/addons).
func ChangesSelectors(addon string) bool {
	return addon == "hcloud-cloud-controller.addons.k8s.io" || addon == "hcloud-csi-driver.addons.k8s.io"
}

// IsInGossipZone reports whether dns-controller can publish a DNS name through gossip. Gossip has only the zone "local"
// (v1.35.1:protokube/pkg/gossip/dns/dns.go:31), and a name outside it is dropped (dns-controller/pkg/dns/dnscontroller.go:442).
func IsInGossipZone(name string) bool {
	return strings.HasSuffix("."+strings.TrimSuffix(name, "."), ".local")
}
