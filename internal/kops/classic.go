package kops

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// Every update gives a Classic Load Balancer the health check SSL:443 (v1.32.4:pkg/model/awsmodel/api_loadbalancer.go:234). That check
// offers no cipher suite with ECDHE, and no TLS 1.3 (kubernetes-sigs/cluster-api-provider-aws#1658). Kubernetes 1.30 has the defaults
// of Go 1.22, which lack all others, so the load balancer takes every API server out of service (kops#17145, kops#17356).
//
// An upgrade path lists the suites in the spec. Unlike a health check that is changed by hand, that survives every update. Unlike a move
// to an NLB, it keeps the API's address.

// firstWithoutRSAKeyExchange is the minor version of Kubernetes from which the API server fails the check by default.
const firstWithoutRSAKeyExchange = 30

const cipherSuites = "kubeAPIServer.tlsCipherSuites"

// classicCipherSuites are Go's default suites with authenticated encryption, and two that the health check offers
// (concourse/concourse#2223). All were defaults up to Kubernetes 1.29.
var classicCipherSuites = []string{
	"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
	"TLS_RSA_WITH_AES_128_GCM_SHA256", "TLS_RSA_WITH_AES_256_GCM_SHA384",
}

func (c Cluster) hasClassicBalancer() bool {
	balancer := c.field("api.loadBalancer")
	return c.Cloud == aws && balancer.IsSet() && balancer.At("class").Text() != "Network"
}

// FailsClassicHealthCheck reports whether the API servers that run at the start fail kOps's health check of their Classic Load
// Balancer. The operator has then changed the check by hand, and no update may change it back.
func (c Cluster) FailsClassicHealthCheck() bool {
	suites := c.field(cipherSuites).Items()
	passes := len(suites) == 0 && c.Kubernetes < firstWithoutRSAKeyExchange
	for _, suite := range suites {
		passes = passes || strings.HasPrefix(suite.Text(), "TLS_RSA_WITH_AES_")
	}

	return c.hasClassicBalancer() && (!passes || c.field("kubeAPIServer.tlsMinVersion").Text() == "VersionTLS13")
}

// classicBalancerChanges keep the API behind a Classic Load Balancer, until the migration replaces that.
func classicBalancerChanges() []Change {
	const source = "https://github.com/kubernetes/kops/issues/17356"
	failsAlready := func(c Cluster) []place { return fieldIf(c.FailsClassicHealthCheck(), "api.loadBalancer") }
	willFail := func(c Cluster) []place {
		return fieldIf(c.hasClassicBalancer() && !c.FailsClassicHealthCheck() && len(c.field(cipherSuites).Items()) == 0, cipherSuites)
	}
	hasOurSuites := fieldsWhere(func(f Field) bool { return slices.Equal(lists.Map(f.Items(), Field.Text), classicCipherSuites) }, cipherSuites)

	return []Change{
		{when: failsAlready, source: source,
			text: "Make sure that the health check of the API's Classic Load Balancer is TCP:443. This API server fails the check SSL:443, which every " +
				"plain update would set again, so the commands up to the migration leave the health check alone."},
		{kubernetes: firstWithoutRSAKeyExchange, once: true, when: willFail, source: source,
			fix: func(Cluster, []place) []Edit { return []Edit{setList("spec."+cipherSuites, classicCipherSuites)} },
			text: "Set FIELD, or all clients lose the API in this stage. The health check of a Classic Load Balancer needs a cipher suite with RSA key " +
				"exchange, which Kubernetes 1.30 no longer offers by default. Keep the field until the migration has replaced the load balancer."},
		{kops: FirstReleaseWithoutGossip, when: hasOurSuites, fix: removeFound, source: source,
			text: "Remove FIELD: only the Classic Load Balancer needed it, which the migration has deleted."},
	}
}
