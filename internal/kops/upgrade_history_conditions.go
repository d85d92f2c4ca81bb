package kops

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/shell"
)

// Cluster is a cluster at the start of an upgrade.
type Cluster struct {
	Name       string
	Shell      shell.Target
	Cloud      string
	Kubernetes int // the minor version
	Spec       Spec
}

// condition returns the fields for which a change applies to a cluster; none if it does not apply.
type condition func(Cluster) []string

// field returns the field of the cluster's spec at a dotted path.
func (c Cluster) field(dotted string) Field { return c.Spec.Cluster.At(strings.Split(dotted, ".")...) }

// fieldIf returns the one-element list "spec.<dotted>" if applies is true, and nil otherwise.
func fieldIf(applies bool, dotted string) []string {
	if !applies {
		return nil
	}
	return []string{"spec." + dotted}
}

// fieldsWhere returns a condition that finds those of the dotted cluster spec paths whose field passes test.
func fieldsWhere(test func(Field) bool, paths ...string) condition {
	return func(c Cluster) (found []string) {
		for _, dotted := range paths {
			found = append(found, fieldIf(test(c.field(dotted)), dotted)...)
		}
		return found
	}
}

func whenFieldSet(dotted string) condition   { return fieldsWhere(Field.IsSet, dotted) }
func whenFieldTrue(dotted string) condition  { return fieldsWhere(Field.IsTrue, dotted) }
func whenFieldFalse(dotted string) condition { return fieldsWhere(Field.IsFalse, dotted) }

func isAbsent(f Field) bool { return !f.IsSet() }

func equalTo(values ...string) func(Field) bool {
	return func(f Field) bool { return slices.Contains(values, strings.TrimPrefix(f.Text(), "v")) }
}

func whenListContains(item string, paths ...string) condition {
	return fieldsWhere(func(f Field) bool { return slices.ContainsFunc(f.Items(), equalTo(item)) }, paths...)
}

func anyOf(conditions ...condition) condition {
	return func(c Cluster) (found []string) {
		for _, find := range conditions {
			found = append(found, find(c)...)
		}
		return found
	}
}

// onClouds holds for clusters on the given clouds, or on any if none is given.
func onClouds(clouds ...string) condition {
	return func(c Cluster) []string {
		return fieldIf(len(clouds) == 0 || slices.Contains(clouds, c.Cloud), "cloudProvider")
	}
}

// kubeletHas finds settings of the kubelet, in the cluster and in its instance groups.
func kubeletHas(keys ...string) condition {
	return func(c Cluster) (found []string) {
		for _, key := range keys {
			found = append(found, fieldsWhere(Field.IsSet, "kubelet."+key, "masterKubelet."+key)(c)...)
			for _, g := range c.Spec.Groups {
				if g.Spec.At("kubelet", key).IsSet() {
					found = append(found, fmt.Sprintf("spec.kubelet.%s of instance group %s", key, g.Name))
				}
			}
		}
		return found
	}
}

// etcdFields returns a condition that finds the field at keys in each spec.etcdClusters entry where it passes test.
func etcdFields(test func(Field) bool, keys ...string) condition {
	return func(c Cluster) (found []string) {
		for _, etcd := range c.field("etcdClusters").Items() {
			if f := etcd.At(keys...); test(f) {
				found = append(found, f.Path)
			}
		}
		return found
	}
}

func isEtcd2(f Field) bool { return strings.HasPrefix(strings.TrimPrefix(f.Text(), "v"), "2.") }

func unlessCertManagerEnabled(find condition) condition {
	return func(c Cluster) []string {
		if c.field("certManager.enabled").IsTrue() {
			return nil
		}
		return find(c)
	}
}

func metricsServerWithTLSVerification(c Cluster) (fieldPaths []string) {
	return fieldIf(c.field("metricsServer.enabled").IsTrue() && !c.field("metricsServer.insecure").IsTrue(), "metricsServer")
}

// legacyIAM returns spec.iam if the cluster uses legacy IAM permissions. A spec without spec.iam counts too, unless its
// Kubernetes version shows that a kOps that refuses legacy IAM has updated it.
func legacyIAM(c Cluster) (fieldPaths []string) {
	return fieldIf(c.field("iam.legacy").IsTrue() || !c.field("iam").IsSet() && c.Kubernetes < 20, "iam")
}

func sslCertificateOnClassicELB(c Cluster) (fieldPaths []string) {
	lb := c.field("api.loadBalancer")
	return fieldIf(lb.At("sslCertificate").Text() != "" && lb.At("class").Text() != "Network", "api.loadBalancer.sslCertificate")
}

// networkLoadBalancer matches an API behind an NLB, or a Classic ELB with a certificate: an earlier stage replaces it.
func networkLoadBalancer(c Cluster) (fieldPaths []string) {
	network := c.field("api.loadBalancer.class").Text() == "Network" || len(sslCertificateOnClassicELB(c)) > 0
	return fieldIf(c.Cloud == aws && network, "api.loadBalancer")
}

func securityGroupOverrideOnNLB(c Cluster) (fieldPaths []string) {
	const dotted = "api.loadBalancer.securityGroupOverride"
	return fieldIf(c.field(dotted).IsSet() && len(networkLoadBalancer(c)) > 0, dotted)
}

// withoutNodeAuthorizer returns the path of authorizationMode if, on AWS with RBAC, it is set and lacks Node or RBAC.
func withoutNodeAuthorizer(c Cluster) (fieldPaths []string) {
	const dotted = "kubeAPIServer.authorizationMode"
	modes := strings.Split(c.field(dotted).Text(), ",")
	checked := c.Cloud == aws && c.field("authorization.rbac").IsSet() && c.field(dotted).IsSet()
	return fieldIf(checked && (!slices.Contains(modes, "Node") || !slices.Contains(modes, "RBAC")), dotted)
}

// usesDocker holds for spec.docker too: it selects Docker if spec.containerRuntime is empty, and kOps 1.29 refuses it in any case
// (v1.29.2:pkg/apis/kops/validation/validation.go:208).
func usesDocker(c Cluster) (fieldPaths []string) {
	return anyOf(fieldsWhere(equalTo("docker"), "containerRuntime"), whenFieldSet("docker"))(c)
}

func containerRuntimeUnset(c Cluster) (fieldPaths []string) {
	return fieldIf(!c.field("containerRuntime").IsSet() && !c.field("docker").IsSet(), "containerRuntime")
}

// derivedServiceRange matches a custom IPv4 nonMasqueradeCIDR from which kOps before 1.28 derives the service range.
func derivedServiceRange(c Cluster) (fieldPaths []string) {
	cidr := c.field("nonMasqueradeCIDR").Text()
	custom := cidr != "" && cidr != "100.64.0.0/10" && !strings.Contains(cidr, ":")
	return fieldIf(custom && !c.field("serviceClusterIPRange").IsSet(), "nonMasqueradeCIDR")
}

// filesInSrvKubernetes finds the API server's flags that name a file which its pod no longer sees.
func filesInSrvKubernetes(c Cluster) (found []string) {
	for _, f := range c.field("kubeAPIServer").Entries() {
		if dir := path.Dir(f.Text()); dir == "/srv/kubernetes" || dir == "/srv/kubernetes/assets" {
			found = append(found, f.Path)
		}
	}
	return found
}

func nodeLocalDNSForwardingUnset(c Cluster) (fieldPaths []string) {
	dns := c.field("kubeDNS.nodeLocalDNS")
	return fieldIf(dns.At("enabled").IsTrue() && !dns.At("forwardToKubeDNS").IsSet(), "kubeDNS.nodeLocalDNS")
}

// inTreeCloudProvider returns the path of spec.cloudControllerManager if that is unset on AWS or GCE.
func inTreeCloudProvider(c Cluster) (fieldPaths []string) {
	switches := c.Cloud == aws || c.Cloud == gce
	return fieldIf(switches && !c.field("cloudControllerManager").IsSet(), "cloudControllerManager")
}

func metadataHTTPTokensUnset(c Cluster) (fieldPaths []string) {
	unset := slices.ContainsFunc(c.Spec.Groups, func(g InstanceGroup) bool { return !g.Spec.At("instanceMetadata", "httpTokens").IsSet() })
	return fieldIf(c.Cloud == aws && unset, "instanceMetadata")
}

// withoutNFSPackage returns the path spec.packages unless an instance group lists nfs-common or nfs-utils there.
func withoutNFSPackage(c Cluster) (fieldPaths []string) {
	listed := slices.ContainsFunc(c.Spec.Groups, func(g InstanceGroup) bool {
		return slices.ContainsFunc(g.Spec.At("packages").Items(), equalTo("nfs-common", "nfs-utils"))
	})
	return fieldIf(!listed, "packages")
}

func terminationHandlerModeUnset(c Cluster) (fieldPaths []string) {
	const dotted = "nodeTerminationHandler.enableSQSTerminationDraining"
	return fieldIf(c.field("nodeTerminationHandler.enabled").IsTrue() && !c.field(dotted).IsSet(), dotted)
}

// allOf holds if each condition does, and has the fields of the last one.
func allOf(conditions ...condition) condition {
	return func(c Cluster) (found []string) {
		for _, find := range conditions {
			if found = find(c); len(found) == 0 {
				return nil
			}
		}
		return found
	}
}

func isNotTrue(f Field) bool { return !f.IsTrue() }

// groupsWhere finds the instance groups in which a field passes test, on the given clouds or on any.
func groupsWhere(key string, test func(Field) bool, clouds ...string) condition {
	return allOf(onClouds(clouds...), func(c Cluster) (found []string) {
		for _, g := range c.Spec.Groups {
			if test(g.Spec.At(key)) {
				found = append(found, fmt.Sprintf("spec.%s of instance group %s", key, g.Name))
			}
		}
		return found
	})
}

func hasRepeatedTaintKey(taints Field) bool {
	keys := map[string]bool{}
	for _, taint := range taints.Items() {
		key, _, _ := strings.Cut(strings.ReplaceAll(taint.Text(), "=", ":"), ":")
		keys[key] = true
	}
	return len(keys) < len(taints.Items())
}

func controlPlaneGroupsOfSeveralNodes(c Cluster) (found []string) {
	for _, g := range c.Spec.Groups {
		for _, key := range []string{"minSize", "maxSize"} {
			if size, _ := strconv.Atoi(g.Spec.At(key).Text()); size > 1 && equalTo("Master", "ControlPlane")(g.Spec.At("role")) {
				found = append(found, fmt.Sprintf("spec.%s of instance group %s", key, g.Name))
			}
		}
	}
	return found
}

func isBucketWithDots(f Field) bool {
	location, isS3 := strings.CutPrefix(f.Text(), "s3://")
	bucket, _, _ := strings.Cut(location, "/")
	return isS3 && strings.Contains(bucket, ".")
}

func internalBalancerWithoutPrivateSubnet(c Cluster) (fieldPaths []string) {
	const dotted = "api.loadBalancer.type"
	hasPrivate := slices.ContainsFunc(c.field("subnets").Items(), func(s Field) bool { return s.At("type").Text() == "Private" })
	return fieldIf(c.field(dotted).Text() == "Internal" && !hasPrivate, dotted)
}

func misplacedAuditWebhook(c Cluster) (fieldPaths []string) {
	const dotted = "kubeAPIServer.auditWebhookConfigFile"
	webhook := c.field(dotted).Text()
	return fieldIf(webhook != "" && path.Dir(webhook) != path.Dir(c.field("kubeAPIServer.auditPolicyFile").Text()), dotted)
}

// inQueueMode limits a condition to a node termination handler that reads an SQS queue, which is the default.
func inQueueMode(find condition) condition {
	return func(c Cluster) []string {
		if handler := c.field("nodeTerminationHandler"); handler.At("enabled").IsFalse() || handler.At("enableSQSTerminationDraining").IsFalse() {
			return nil
		}
		return find(c)
	}
}

func awsOnlyBalancerFields(c Cluster) (found []string) {
	for key, f := range c.field("api.loadBalancer").Entries() {
		if c.Cloud != aws && slices.Contains([]string{
			"class", "idleTimeoutSeconds", "securityGroupOverride", "additionalSecurityGroups", "sslCertificate", "sslPolicy", "crossZoneLoadBalancing", "accessLog",
		}, key) {
			found = append(found, f.Path)
		}
	}
	return found
}

func hasSysctlWithoutValue(parameters Field) bool {
	return slices.ContainsFunc(parameters.Items(), func(f Field) bool { return !strings.Contains(f.Text(), "=") })
}

// ownInternalName finds a spec.masterInternalName other than the one that kOps 1.26 and later use.
func ownInternalName(c Cluster) (fieldPaths []string) {
	name := c.field("masterInternalName").Text()
	return fieldIf(name != "" && name != "api.internal."+c.Name, "masterInternalName")
}

// issuerFromInternalName finds such a name if it is also the issuer of service account tokens.
func issuerFromInternalName(c Cluster) (fieldPaths []string) {
	hasPublicKeys := c.field("kubeAPIServer.anonymousAuth").IsTrue() &&
		slices.ContainsFunc(c.field("kubernetesApiAccess").Items(), equalTo("0.0.0.0/0", "::/0"))
	if hasPublicKeys || c.field("kubeAPIServer.serviceAccountIssuer").IsSet() || c.field("serviceAccountIssuerDiscovery.discoveryStore").IsSet() {
		return nil
	}
	return ownInternalName(c)
}
