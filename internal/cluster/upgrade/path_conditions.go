package upgrade

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// condition returns the fields for which a change applies to a cluster; none if it does not apply.
type condition func(Start) []string

// field returns the field of the cluster's spec at a dotted path.
func (s Start) field(dotted string) Field { return s.Spec.Cluster.At(strings.Split(dotted, ".")...) }

// fieldIf returns the one-element list "spec.<dotted>" if applies is true, and nil otherwise.
func fieldIf(applies bool, dotted string) []string {
	if !applies {
		return nil
	}
	return []string{"spec." + dotted}
}

func fieldsWhere(test func(Field) bool, paths ...string) condition {
	return func(s Start) (found []string) {
		for _, dotted := range paths {
			found = append(found, fieldIf(test(s.field(dotted)), dotted)...)
		}
		return found
	}
}

func isPresent(dotted string) condition  { return fieldsWhere(Field.IsSet, dotted) }
func isEnabled(dotted string) condition  { return fieldsWhere(Field.IsTrue, dotted) }
func isDisabled(dotted string) condition { return fieldsWhere(Field.IsFalse, dotted) }

func isAbsent(f Field) bool { return !f.IsSet() }

func equalTo(values ...string) func(Field) bool {
	return func(f Field) bool { return slices.Contains(values, strings.TrimPrefix(f.Text(), "v")) }
}

func listsItem(item string, paths ...string) condition {
	return fieldsWhere(func(f Field) bool { return slices.ContainsFunc(f.Items(), equalTo(item)) }, paths...)
}

func anyOf(conditions ...condition) condition {
	return func(s Start) (found []string) {
		for _, c := range conditions {
			found = append(found, c(s)...)
		}
		return found
	}
}

// onClouds holds for clusters on the given clouds, or on any if none is given.
func onClouds(clouds ...cluster.Cloud) condition {
	return func(s Start) []string {
		return fieldIf(len(clouds) == 0 || slices.Contains(clouds, s.Cluster.Cloud), "cloudProvider")
	}
}

// kubeletHas finds settings of the kubelet, in the cluster and in its instance groups.
func kubeletHas(keys ...string) condition {
	return func(s Start) (found []string) {
		for _, key := range keys {
			found = append(found, fieldsWhere(Field.IsSet, "kubelet."+key, "masterKubelet."+key)(s)...)
			for _, g := range s.Spec.Groups {
				if g.Spec.At("kubelet", key).IsSet() {
					found = append(found, fmt.Sprintf("spec.kubelet.%s of instance group %s", key, g.Name))
				}
			}
		}
		return found
	}
}

func etcdFields(test func(Field) bool, keys ...string) condition {
	return func(s Start) (found []string) {
		for _, etcd := range s.field("etcdClusters").Items() {
			if f := etcd.At(keys...); test(f) {
				found = append(found, f.Path)
			}
		}
		return found
	}
}

func isEtcd2(f Field) bool { return strings.HasPrefix(strings.TrimPrefix(f.Text(), "v"), "2.") }

func withoutCertManager(c condition) condition {
	return func(s Start) []string {
		if s.field("certManager.enabled").IsTrue() {
			return nil
		}
		return c(s)
	}
}

func metricsServerWithTLSVerification(s Start) []string {
	return fieldIf(s.field("metricsServer.enabled").IsTrue() && !s.field("metricsServer.insecure").IsTrue(), "metricsServer")
}

// legacyIAM returns spec.iam if the cluster uses legacy IAM permissions. A spec without spec.iam counts too, unless its
// Kubernetes version shows that a kOps that refuses legacy IAM has updated it.
func legacyIAM(s Start) []string {
	minor, _ := s.Cluster.KubernetesMinor()
	return fieldIf(s.field("iam.legacy").IsTrue() || !s.field("iam").IsSet() && minor < 20, "iam")
}

func sslCertificateOnClassicELB(s Start) []string {
	lb := s.field("api.loadBalancer")
	return fieldIf(lb.At("sslCertificate").Text() != "" && lb.At("class").Text() != "Network", "api.loadBalancer.sslCertificate")
}

// networkLoadBalancer matches an API behind an NLB, or a Classic ELB with a certificate: an earlier stage replaces it.
func networkLoadBalancer(s Start) []string {
	network := s.field("api.loadBalancer.class").Text() == "Network" || len(sslCertificateOnClassicELB(s)) > 0
	return fieldIf(s.Cluster.Cloud == cluster.AWS && network, "api.loadBalancer")
}

func securityGroupOverrideOnNLB(s Start) []string {
	const dotted = "api.loadBalancer.securityGroupOverride"
	return fieldIf(s.field(dotted).IsSet() && len(networkLoadBalancer(s)) > 0, dotted)
}

func withoutNodeAuthorizer(s Start) []string {
	const dotted = "kubeAPIServer.authorizationMode"
	modes := strings.Split(s.field(dotted).Text(), ",")
	checked := s.Cluster.Cloud == cluster.AWS && s.field("authorization.rbac").IsSet() && s.field(dotted).IsSet()
	return fieldIf(checked && (!slices.Contains(modes, "Node") || !slices.Contains(modes, "RBAC")), dotted)
}

// usesDocker holds for spec.docker too: it selects Docker if spec.containerRuntime is empty, and kOps 1.29 refuses it in any case
// (v1.29.2:pkg/apis/kops/validation/validation.go:208).
var usesDocker = anyOf(fieldsWhere(equalTo("docker"), "containerRuntime"), isPresent("docker"))

var basicAuth = anyOf(isPresent("kubeAPIServer.basicAuthFile"), isDisabled("kubeAPIServer.disableBasicAuth"))

func containerRuntimeUnset(s Start) []string {
	return fieldIf(!s.field("containerRuntime").IsSet() && !s.field("docker").IsSet(), "containerRuntime")
}

// derivedServiceRange matches a custom IPv4 nonMasqueradeCIDR from which kOps before 1.28 derives the service range.
func derivedServiceRange(s Start) []string {
	cidr := s.field("nonMasqueradeCIDR").Text()
	custom := cidr != "" && cidr != "100.64.0.0/10" && !strings.Contains(cidr, ":")
	return fieldIf(custom && !s.field("serviceClusterIPRange").IsSet(), "nonMasqueradeCIDR")
}

// filesInSrvKubernetes finds the API server's flags that name a file which its pod no longer sees.
func filesInSrvKubernetes(s Start) (found []string) {
	for _, f := range s.field("kubeAPIServer").Entries() {
		if dir := path.Dir(f.Text()); dir == "/srv/kubernetes" || dir == "/srv/kubernetes/assets" {
			found = append(found, f.Path)
		}
	}
	return found
}

func nodeLocalDNSForwardingUnset(s Start) []string {
	dns := s.field("kubeDNS.nodeLocalDNS")
	return fieldIf(dns.At("enabled").IsTrue() && !dns.At("forwardToKubeDNS").IsSet(), "kubeDNS.nodeLocalDNS")
}

func inTreeCloudProvider(s Start) []string {
	switches := s.Cluster.Cloud == cluster.AWS || s.Cluster.Cloud == cluster.GCE
	return fieldIf(switches && !s.field("cloudControllerManager").IsSet(), "cloudControllerManager")
}

func metadataHTTPTokensUnset(s Start) []string {
	unset := slices.ContainsFunc(s.Spec.Groups, func(g Group) bool { return !g.Spec.At("instanceMetadata", "httpTokens").IsSet() })
	return fieldIf(s.Cluster.Cloud == cluster.AWS && unset, "instanceMetadata")
}

func withoutNFSPackage(s Start) []string {
	listed := slices.ContainsFunc(s.Spec.Groups, func(g Group) bool {
		return slices.ContainsFunc(g.Spec.At("packages").Items(), equalTo("nfs-common", "nfs-utils"))
	})
	return fieldIf(!listed, "packages")
}

func terminationHandlerModeUnset(s Start) []string {
	const dotted = "nodeTerminationHandler.enableSQSTerminationDraining"
	return fieldIf(s.field("nodeTerminationHandler.enabled").IsTrue() && !s.field(dotted).IsSet(), dotted)
}
