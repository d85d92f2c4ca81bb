package trial

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// reasonAgainst returns why one value of a field that is otherwise copied is left out, or "". It gets the items of a list one by one.
func (c *copier) reasonAgainst(path string, value any) string {
	text := fmt.Sprint(value)
	switch path {
	case "spec.kubernetesApiAccess":
		if c.overridesSecurityGroups() {
			return "Your own security groups may allow less than the spec does"
		}
		if c.spec["networkID"] != nil && strings.HasSuffix(text, "/0") {
			return "Your VPC may filter traffic, so the copy's API is not open to all addresses"
		}
	case "spec.serviceAccountIssuerDiscovery", "spec.iam.useServiceAccountExternalPermissions":
		if c.issuerBucket() == "" && value != false {
			return "The copy gets a public issuer only if kOps publishes the original's in S3"
		}
	case "spec.channel", "spec.kubernetesVersion":
		if strings.Contains(text, "/") {
			return ruleFor("spec.assets").reason
		}
	case "spec.volumeMounts":
		mount, _ := value.(object)
		if !strings.HasPrefix(fmt.Sprint(mount["device"]), "/dev/") { // a file server
			return ruleFor("spec.assets").reason
		}
	case "spec.dnsControllerGossipConfig.seed", "spec.dnsControllerGossipConfig.secondary.seed":
		if !strings.HasPrefix(text, "127.") {
			return ruleFor("spec.networkID").reason
		}
	case "spec.kubeAPIServer.admissionControl", "spec.kubeAPIServer.appendAdmissionPlugins", "spec.kubeAPIServer.enableAdmissionPlugins":
		if text == "EventRateLimit" || text == "ImagePolicyWebhook" {
			return "The admission plugin " + text + " needs a file that the copy lacks"
		}
	case "spec.rollingUpdate.maxSurge":
		if text == "0" || text == "0%" {
			return "In a small cluster, the pods of a drained worker need a new node"
		}
	case "spec.suspendProcesses":
		if text == "Launch" || text == "Terminate" || text == "AddToLoadBalancer" {
			return "A new Auto Scaling group needs the process " + text
		}
	}

	if _, isText := value.(string); isText && mayHaveSecret(text) {
		return ruleFor("spec.sshKeyName").reason
	}
	return ""
}

// overridesSecurityGroups reports whether the operator provides security groups in place of kOps's. Such clusters are updated with
// --lifecycle-overrides, so that the spec's rules need not exist (v1.36.2:docs/security_groups.md).
func (c *copier) overridesSecurityGroups() bool {
	overrides := objectAt(c.spec, "api", "loadBalancer")["securityGroupOverride"] != nil
	for _, group := range c.groups {
		overrides = overrides || group["securityGroupOverride"] != nil
	}
	return overrides
}

// issuerBucket returns the S3 bucket in which kOps makes the original's issuer public, or "". If the spec names another issuer, the
// bucket may be private, and kOps would give the copy's documents a public ACL (v1.35.1:pkg/model/issuerdiscovery.go:94).
func (c *copier) issuerBucket() string {
	location, _ := objectAt(c.spec, "serviceAccountIssuerDiscovery")["discoveryStore"].(string)
	path, inS3 := strings.CutPrefix(location, "s3://")
	if !inS3 || objectAt(c.spec, "kubeAPIServer")["serviceAccountIssuer"] != nil {
		return ""
	}
	bucket, _, _ := strings.Cut(path, "/")
	return bucket
}

// copyClusterSpec returns the copy's spec, with values of its own where kOps's defaults would be shared or less safe.
func (c *copier) copyClusterSpec(cfg Config) object {
	spec := c.copyFields("spec", c.spec)
	spec["configBase"] = strings.TrimSuffix(cfg.State, "/") + "/" + c.name
	c.separateIssuer(objectAt(spec, "serviceAccountIssuerDiscovery"))
	c.useOfficialKubernetes(spec)
	c.fixRoutes(spec, cfg)

	if c.original.UsesNoneDNS() { // which no update has applied
		ensureObject(spec, "topology")["dns"] = object{"type": cluster.DNSPrivate}
		c.notef("The original's spec already has the DNS type None, but its nodes still use gossip. The copy starts with gossip too.")
	}

	if objectAt(c.spec, "kubeAPIServer")["authorizationMode"] != nil { // without either field, kOps allows every request
		spec["authorization"] = object{"rbac": object{}}
	}

	for _, field := range []string{"gossipConfig", "dnsControllerGossipConfig"} {
		for _, path := range [][]string{{field}, {field, "secondary"}} {
			if secret := objectAt(c.spec, path...)["secret"]; secret != nil && secret != "" {
				objectAt(spec, path...)["secret"] = cfg.GossipSecret
			}
		}
	}

	// Each termination handler receives the events of all instances in the region, and selects them by a tag that is the same in all
	// clusters by default (v1.35.1:pkg/model/awsmodel/nodeterminationhandler.go:47, pkg/model/components/nodeterminationhandler.go:78).
	ensureObject(spec, "nodeTerminationHandler")["managedASGTag"] = "aws-node-termination-handler/" + c.name
	c.separateCilium(objectAt(spec, "networking", "cilium"))

	delete(objectAt(spec, "warmPool"), "minSize") // see [copier.writeSize]
	limitToOne(objectAt(spec, "warmPool"), "maxSize")

	// Each replica of these add-ons needs a node of its own.
	limitToOne(objectAt(spec, "networking", "calico"), "typhaReplicas")
	limitToOne(objectAt(spec, "podIdentityWebhook"), "replicas")
	return spec
}

// separateIssuer gives the copy's issuer, if it has one, a folder that holds nothing else. The issuer's bucket may be that of the state store,
// where the folder with the copy's name has its private keys. The objects are those of v1.35.1:pkg/model/issuerdiscovery.go.
func (c *copier) separateIssuer(issuer object) {
	if issuer == nil {
		return
	}

	folder := "s3://" + c.issuerBucket() + "/" + c.name + "-issuer"
	issuer["discoveryStore"] = folder
	c.notef("AWS has to read the copy's issuer. If a bucket policy makes the original's issuer public, add these two objects to it, and nothing else: "+
		"%[1]s/.well-known/openid-configuration and %[1]s/openid/v1/jwks", folder)
}

// versionInURL matches the part of a URL from which kOps reads the version of Kubernetes (v1.35.1:pkg/apis/kops/util/versions.go:28).
var versionInURL = regexp.MustCompile(`/v(1\.\d+)\.(\d*)`)

// useOfficialKubernetes replaces the URL of a build of Kubernetes by the release that it names.
func (c *copier) useOfficialKubernetes(spec object) {
	match := versionInURL.FindStringSubmatch(c.original.KubernetesVersion)
	if match == nil {
		return
	}

	version := match[1] + "." + cmp.Or(match[2], "0")
	spec["kubernetesVersion"] = version
	c.notef("The original's spec.kubernetesVersion is a URL. The copy runs the official release %s instead.", version)
}

// fixRoutes gives the copy a cloud controller manager that writes kubenet's routes, without which it would never validate.
func (c *copier) fixRoutes(spec object, cfg Config) {
	version := cfg.Original.KopsVersion
	originalImage, _ := objectAt(c.spec, "cloudControllerManager")["image"].(string)
	copiedImage, _ := objectAt(spec, "cloudControllerManager")["image"].(string)

	if c.original.GetsNoRoutes(copiedImage, version) {
		ensureObject(spec, "cloudControllerManager")["image"] = kops.FixedCloudController
	}

	if c.original.GetsNoRoutes(originalImage, version) {
		original := shell.Target{Name: c.original.Name, State: cfg.State, KopsBinary: shell.KopsOfVersion(version)}
		c.notef("With kubenet, the original's cloud controller writes no route for a new node (MU775). The copy has an image with the fix. "+
			"The original needs it before its migration: %s", original.Kops("edit cluster").Add("%s", cluster.FixRoutesEdit()))
	}
}

func (c *copier) separateCilium(cilium object) {
	// Cilium's operator deletes the unattached network interfaces that are tagged with its cluster's name, and kOps calls every
	// cluster "default" (initENIGarbageCollectionTags in Cilium; v1.35.1:pkg/model/components/cilium.go:91).
	if cilium["ipam"] == "eni" {
		cilium["clusterName"], _, _ = strings.Cut(c.name, ".")
	}
	if cilium["enableEncryption"] == true && cilium["encryptionType"] != "wireguard" {
		cilium["encryptionType"] = "wireguard"
		c.notef("The copy's Cilium encrypts with WireGuard, because IPsec needs a secret.")
	}
}
