package kops

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// Cluster is a cluster on an upgrade path.
type Cluster struct {
	Name       string
	Cloud      string
	Kubernetes int  // the minor version at the start
	Spec       Spec // with the edits so far
	Parsers    Parsers
}

// place is a field or a file asset of an instance group, or of the cluster if group is empty.
type place struct {
	group, path string
	// entry is a key of the map, an item of the list, or something in the file; empty for the whole field.
	entry string
	// isOutsideSpec is true for a secret or another object, which kops edit does not open.
	isOutsideSpec bool
}

func (p place) withEntry(entry string) place {
	p.entry = entry
	return p
}

func (p place) String() string {
	text := p.path
	if p.entry != "" {
		text = p.entry + " in " + text
	}
	if p.group != "" {
		text += " of instance group " + p.group
	}

	return text
}

func describe(found []place) string { return strings.Join(lists.Map(found, place.String), ", ") }

// condition returns the fields for which a change applies to a cluster; none if it does not apply.
type condition func(Cluster) []place

// field returns the field of the cluster's spec at a dotted path.
func (c Cluster) field(dotted string) Field { return c.Spec.Cluster.At(strings.Split(dotted, ".")...) }

// fieldIf returns the one-element list "spec.<dotted>" if applies is true, and nil otherwise.
func fieldIf(applies bool, dotted string) []place {
	if !applies {
		return nil
	}
	return []place{{path: "spec." + dotted}}
}

// fieldsWhere returns a condition that finds those of the dotted cluster spec paths whose field passes test.
func fieldsWhere(test func(Field) bool, paths ...string) condition {
	return func(c Cluster) (found []place) {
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

// entriesWhere finds the items of some lists, and the keys of some maps, that pass test.
func entriesWhere(test func(entry string) bool, paths ...string) condition {
	return func(c Cluster) (found []place) {
		for _, dotted := range paths {
			entries := lists.Map(c.field(dotted).Items(), Field.Text)
			for key := range c.field(dotted).Entries() {
				entries = append(entries, key)
			}

			for _, entry := range entries {
				if entry != "" && test(entry) {
					found = append(found, place{path: "spec." + dotted, entry: entry})
				}
			}
		}

		return found
	}
}

// admissionPlugins finds plugins in every list of them. The API server does not start with an unknown one in any.
func admissionPlugins(names ...string) condition {
	return entriesWhere(func(entry string) bool { return slices.Contains(names, entry) }, "kubeAPIServer.enableAdmissionPlugins",
		"kubeAPIServer.appendAdmissionPlugins", "kubeAPIServer.disableAdmissionPlugins", "kubeAPIServer.admissionControl")
}

// runtimeConfigOf finds the entries of an API version, and of its resources.
func runtimeConfigOf(version string) condition {
	return entriesWhere(func(entry string) bool { return strings.HasPrefix(entry+"/", version+"/") }, "kubeAPIServer.runtimeConfig")
}

func viaTerraform(c Cluster) []place { return fieldIf(c.Spec.UsesTerraform(), "target.terraform") }

func viaKops(c Cluster) []place { return fieldIf(!c.Spec.UsesTerraform(), "target") }

func anyOf(conditions ...condition) condition {
	return func(c Cluster) (found []place) {
		for _, find := range conditions {
			found = append(found, find(c)...)
		}
		return found
	}
}

// onClouds holds for clusters on the given clouds, or on any if none is given.
func onClouds(clouds ...string) condition {
	return func(c Cluster) []place {
		return fieldIf(len(clouds) == 0 || slices.Contains(clouds, c.Cloud), "cloudProvider")
	}
}

// kubeletHas finds settings of the kubelet, in the cluster and in its instance groups.
func kubeletHas(keys ...string) condition {
	return func(c Cluster) (found []place) {
		for _, key := range keys {
			found = append(found, fieldsWhere(Field.IsSet, "kubelet."+key, "masterKubelet."+key)(c)...)
			for _, g := range c.Spec.Groups {
				if g.Spec.At("kubelet", key).IsSet() {
					found = append(found, place{group: g.Name, path: "spec.kubelet." + key})
				}
			}
		}
		return found
	}
}

// etcdFields returns a condition that finds the field at keys in each spec.etcdClusters entry where it passes test.
func etcdFields(test func(Field) bool, keys ...string) condition {
	return func(c Cluster) (found []place) {
		for _, etcd := range c.field("etcdClusters").Items() {
			if f := etcd.At(keys...); test(f) {
				found = append(found, place{path: f.Path})
			}
		}
		return found
	}
}

func isEtcd2(f Field) bool { return strings.HasPrefix(strings.TrimPrefix(f.Text(), "v"), "2.") }

func unlessCertManagerEnabled(find condition) condition {
	return func(c Cluster) []place {
		if c.field("certManager.enabled").IsTrue() {
			return nil
		}
		return find(c)
	}
}

func metricsServerWithTLSVerification(c Cluster) []place {
	return fieldIf(c.field("metricsServer.enabled").IsTrue() && !c.field("metricsServer.insecure").IsTrue(), "metricsServer")
}

// legacyIAM returns spec.iam.legacy if the cluster uses legacy IAM permissions. A spec without spec.iam counts too, unless its
// Kubernetes version shows that a kOps that refuses legacy IAM has updated it.
func legacyIAM(c Cluster) []place {
	return fieldIf(c.field("iam.legacy").IsTrue() || !c.field("iam").IsSet() && c.Kubernetes < 20, "iam.legacy")
}

func sslCertificateOnClassicELB(c Cluster) []place {
	lb := c.field("api.loadBalancer")
	return fieldIf(lb.At("sslCertificate").Text() != "" && lb.At("class").Text() != "Network", "api.loadBalancer.sslCertificate")
}

func networkLoadBalancer(c Cluster) []place {
	return fieldIf(c.Cloud == aws && c.field("api.loadBalancer.class").Text() == "Network", "api.loadBalancer")
}

func securityGroupOverrideOnNLB(c Cluster) []place {
	const dotted = "api.loadBalancer.securityGroupOverride"
	return fieldIf(c.field(dotted).IsSet() && len(networkLoadBalancer(c)) > 0, dotted)
}

// withoutNodeAuthorizer returns the path of authorizationMode if, on AWS with RBAC, it is set and lacks Node or RBAC.
func withoutNodeAuthorizer(c Cluster) []place {
	const dotted = "kubeAPIServer.authorizationMode"
	modes := strings.Split(c.field(dotted).Text(), ",")
	checked := c.Cloud == aws && c.field("authorization.rbac").IsSet() && c.field(dotted).IsSet()
	return fieldIf(checked && (!slices.Contains(modes, "Node") || !slices.Contains(modes, "RBAC")), dotted)
}

// usesDocker holds for spec.docker too: it selects Docker if spec.containerRuntime is empty, and kOps 1.29 refuses it in any case
// (v1.29.2:pkg/apis/kops/validation/validation.go:208).
func usesDocker(c Cluster) []place {
	return anyOf(fieldsWhere(equalTo("docker"), "containerRuntime"), whenFieldSet("docker"))(c)
}

func containerRuntimeUnset(c Cluster) []place {
	return fieldIf(!c.field("containerRuntime").IsSet() && !c.field("docker").IsSet(), "containerRuntime")
}

// derivedServiceRange matches a custom IPv4 nonMasqueradeCIDR from which kOps before 1.28 derives the service range.
func derivedServiceRange(c Cluster) []place {
	cidr := c.field("nonMasqueradeCIDR").Text()
	custom := cidr != "" && cidr != "100.64.0.0/10" && !strings.Contains(cidr, ":")
	return fieldIf(custom && !c.field("serviceClusterIPRange").IsSet(), "nonMasqueradeCIDR")
}

func nodeLocalDNSForwardingUnset(c Cluster) []place {
	dns := c.field("kubeDNS.nodeLocalDNS")
	return fieldIf(dns.At("enabled").IsTrue() && !dns.At("forwardToKubeDNS").IsSet(), "kubeDNS.nodeLocalDNS")
}

// inTreeCloudProvider returns the path of spec.cloudControllerManager if that is unset on AWS or GCE.
func inTreeCloudProvider(c Cluster) []place {
	switches := c.Cloud == aws || c.Cloud == gce
	return fieldIf(switches && !c.field("cloudControllerManager").IsSet(), "cloudControllerManager")
}

func metadataHTTPTokensUnset(c Cluster) []place {
	unset := slices.ContainsFunc(c.Spec.Groups, func(g InstanceGroup) bool { return !g.Spec.At("instanceMetadata", "httpTokens").IsSet() })
	return fieldIf(c.Cloud == aws && unset, "instanceMetadata")
}

// withoutNFSPackage returns the path spec.packages unless an instance group lists nfs-common or nfs-utils there.
func withoutNFSPackage(c Cluster) []place {
	listed := slices.ContainsFunc(c.Spec.Groups, func(g InstanceGroup) bool {
		return slices.ContainsFunc(g.Spec.At("packages").Items(), equalTo("nfs-common", "nfs-utils"))
	})
	return fieldIf(!listed, "packages")
}

func terminationHandlerModeUnset(c Cluster) []place {
	const dotted = "nodeTerminationHandler.enableSQSTerminationDraining"
	return fieldIf(c.field("nodeTerminationHandler.enabled").IsTrue() && !c.field(dotted).IsSet(), dotted)
}

// allOf holds if each condition does, and has the fields of the last one.
func allOf(conditions ...condition) condition {
	return func(c Cluster) (found []place) {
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
	return allOf(onClouds(clouds...), func(c Cluster) (found []place) {
		for _, g := range c.Spec.Groups {
			if test(g.Spec.At(key)) {
				found = append(found, place{group: g.Name, path: "spec." + key})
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

func controlPlaneGroupsOfSeveralNodes(c Cluster) (found []place) {
	for _, g := range c.Spec.Groups {
		for _, key := range []string{"minSize", "maxSize"} {
			if size, _ := strconv.Atoi(g.Spec.At(key).Text()); size > 1 && equalTo("Master", "ControlPlane")(g.Spec.At("role")) {
				found = append(found, place{group: g.Name, path: "spec." + key})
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

func internalBalancerWithoutPrivateSubnet(c Cluster) []place {
	const dotted = "api.loadBalancer.type"
	return fieldIf(c.field(dotted).Text() == "Internal" && len(withPrivateSubnets(c)) == 0, dotted)
}

func withPrivateSubnets(c Cluster) []place {
	return fieldIf(slices.ContainsFunc(c.field("subnets").Items(), func(s Field) bool { return s.At("type").Text() == "Private" }), "subnets")
}

func misplacedAuditWebhook(c Cluster) []place {
	const dotted = "kubeAPIServer.auditWebhookConfigFile"
	webhook := c.field(dotted).Text()
	return fieldIf(webhook != "" && path.Dir(webhook) != path.Dir(c.field("kubeAPIServer.auditPolicyFile").Text()), dotted)
}

// inQueueMode limits a condition to a node termination handler that reads an SQS queue, which is the default.
func inQueueMode(find condition) condition {
	return func(c Cluster) []place {
		handler := c.field("nodeTerminationHandler")
		keepsOldMode := len(terminationHandlerModeUnset(c)) > 0 // another change sees to that
		if keepsOldMode || handler.At("enabled").IsFalse() || handler.At("enableSQSTerminationDraining").IsFalse() {
			return nil
		}
		return find(c)
	}
}

func awsOnlyBalancerFields(c Cluster) (found []place) {
	for key, f := range c.field("api.loadBalancer").Entries() {
		if c.Cloud != aws && slices.Contains([]string{
			"class", "idleTimeoutSeconds", "securityGroupOverride", "additionalSecurityGroups", "sslCertificate", "sslPolicy", "crossZoneLoadBalancing", "accessLog",
		}, key) {
			found = append(found, place{path: f.Path})
		}
	}
	return found
}

func lacksValue(sysctl string) bool { return !strings.Contains(sysctl, "=") }

// ownInternalName finds a spec.masterInternalName other than the one that kOps 1.26 and later use.
func ownInternalName(c Cluster) []place {
	name := c.field("masterInternalName").Text()
	return fieldIf(name != "" && name != "api.internal."+c.Name, "masterInternalName")
}

// issuerFromInternalName finds such a name if it is also the issuer of service account tokens.
func issuerFromInternalName(c Cluster) []place {
	hasPublicKeys := c.field("kubeAPIServer.anonymousAuth").IsTrue() &&
		slices.ContainsFunc(c.field("kubernetesApiAccess").Items(), equalTo("0.0.0.0/0", "::/0"))
	if hasPublicKeys || c.field("kubeAPIServer.serviceAccountIssuer").IsSet() || c.field("serviceAccountIssuerDiscovery.discoveryStore").IsSet() {
		return nil
	}
	return ownInternalName(c)
}
