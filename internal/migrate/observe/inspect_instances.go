package observe

import (
	"context"
	"net/netip"
	"regexp"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// inspectInstanceSettings finds what the running instances have, and their replacements would lack. It leaves out what the spec shows to be
// the work of a program; package workloads does the same with the cluster's API. What cannot be read is only named, since some of
// the permissions are optional.
func (c *Cluster) inspectInstanceSettings(ctx context.Context, from Sources) {
	reader, hasSettings := from.Provider.(cloud.InstanceSettingReader)
	if !hasSettings || c.Cloud == nil || !c.Audit().NeedsMigration() {
		return
	}

	settings, gaps := reader.InstanceSettings(ctx, c.podRanges())
	for _, gap := range gaps {
		c.AddSkippedCheck(gap.What, c.describeCloudError(gap.Err))
	}

	ofNetwork, scripted := c.kindsOfPodNetwork(settings), map[string][]cloud.SettingKind{}
	for _, g := range c.Features.Spec.Groups {
		scripted[g.Name] = kindsSetByScripts(c.Features.Spec.Cluster, g.Spec)
	}

	for _, s := range settings {
		isScripted := slices.Contains(scripted[s.Group], s.Kind)
		switch {
		case ofNetwork[s.Kind], c.isFloatingIP(s), c.isNameOfKops(s):
			continue
		case isScripted && !slices.Contains(heldByOneInstance, s.Kind):
			continue
		case isScripted && !s.IsDeleted:
			s.Doubt = "a script in the spec may move it to a new node"
		}

		s.MayBeSecret = s.Kind == cloud.SettingTag && redact.MayBeCredential(s.Key, s.Value)
		c.Inspection.Run.InstanceSettings = append(c.Inspection.Run.InstanceSettings, s)
	}
}

// podRanges returns the ranges from which nodes may get those of their pods. kOps's default is a part of nonMasqueradeCIDR
// (v1.36.2:pkg/model/components/networking.go, and upup/pkg/fi/cloudup/populate_cluster_spec.go, assignSubnets).
func (c *Cluster) podRanges() (all []netip.Prefix) {
	spec := c.Features.Spec.Cluster
	for _, field := range []kops.Field{spec.At("kubeControllerManager", "clusterCIDR"), spec.At("podCIDR"), spec.At("nonMasqueradeCIDR")} {
		prefix, err := netip.ParsePrefix(field.Text())
		if err == nil && prefix.Bits() > 0 {
			all = append(all, prefix)
		}
	}

	return all
}

// kindsOfPodNetwork returns the kinds of settings that the cluster's pod network makes on each node.
func (c *Cluster) kindsOfPodNetwork(settings []cloud.InstanceSetting) map[cloud.SettingKind]bool {
	networking := c.Features.Spec.Cluster.At("networking")
	kinds := map[cloud.SettingKind]bool{}

	switch c.Spec.Networking {
	case "amazonvpc", "lyftvpc":
		kinds[cloud.SettingAddress] = true
	case "cilium":
		kinds[cloud.SettingAddress] = networking.At("cilium", "ipam").Text() == "eni"
	case "calico":
		kinds[cloud.SettingSourceCheck] = networking.At("calico", "awsSrcDstCheck").Text() != "DoNothing"
	case "kubenet", "kindnet", "kuberouter", "kopeio", "romana":
		kinds[cloud.SettingSourceCheck] = true
	case "cni", "external": // the operator's own, which is known only by what it does to every worker
		kinds[cloud.SettingSourceCheck] = c.isOnEveryWorker(settings, cloud.SettingSourceCheck)
		kinds[cloud.SettingAddress] = c.isOnEveryWorker(settings, cloud.SettingAddress)
	}

	// The cloud controller turns the check off on each node to which it writes a route.
	for _, controller := range []string{"cloudControllerManager", "kubeControllerManager"} {
		if c.Features.Spec.Cluster.At(controller, "configureCloudRoutes").IsTrue() {
			kinds[cloud.SettingSourceCheck] = true
		}
	}

	return kinds
}

func (c *Cluster) isOnEveryWorker(settings []cloud.InstanceSetting, kind cloud.SettingKind) bool {
	has := map[string]bool{}
	for _, s := range settings {
		has[s.Instance] = has[s.Instance] || s.Kind == kind
	}

	for _, g := range c.Cloud.Groups {
		for _, i := range g.Living() {
			if g.Role == cluster.RoleNode && i.State == "running" && !has[i.ID] {
				return false
			}
		}
	}

	return true
}

// isFloatingIP reports whether a setting is, or leads to, an address that the successor of a control-plane node takes over: one that Muster
// has reserved, or one at which workers reach the API.
func (c *Cluster) isFloatingIP(s cloud.InstanceSetting) bool {
	address := s.Value
	if s.Kind == cloud.SettingRecord {
		address = s.Key
	} else if s.Kind != cloud.SettingAddress {
		return false
	}

	g, _ := lists.Find(c.Cloud.Groups, func(g cloud.Group) bool { return g.Name == s.Group })
	isSecondary := slices.ContainsFunc(g.Instances, func(i cloud.Instance) bool {
		return slices.Contains(lists.Map(i.FloatingIPs, netip.Addr.String), address)
	})
	if !isSecondary { // which only a control-plane node lists
		return false
	}

	role, _ := c.Cloud.RoleOf(g)
	if role.Policies[cluster.FloatingIPPolicyName(c.Spec.Name)] != "" {
		return true
	}

	return slices.ContainsFunc(c.Cloud.Groups, func(g cloud.Group) bool {
		return g.Template.Boot != nil && slices.Contains(g.Template.Boot.APIServerIPs, address)
	})
}

// isNameOfKops reports whether a setting is a record that dns-controller writes for kOps. With gossip it writes none for external clients.
func (c *Cluster) isNameOfKops(s cloud.InstanceSetting) bool {
	names := []string{"api.internal." + c.Spec.Name, "kops-controller.internal." + c.Spec.Name}
	if !cluster.IsGossipName(c.Spec.Name) {
		names = append(names, "api."+c.Spec.Name)
	}

	return s.Kind == cloud.SettingRecord && slices.Contains(names, s.Value)
}

// scriptCalls match the calls of AWS by which a node can give itself a setting, as the AWS CLI and the SDKs spell them.
var scriptCalls = map[cloud.SettingKind]*regexp.Regexp{
	cloud.SettingLoadBalancer:  regexp.MustCompile(`(?i)\bregister[-_]?(targets|instances)`),
	cloud.SettingTarget:        regexp.MustCompile(`(?i)\bregister[-_]?targets`),
	cloud.SettingSecurityGroup: regexp.MustCompile(`(?i)modify-(instance|network-interface)-attribute.*--groups`),
	cloud.SettingSourceCheck:   regexp.MustCompile(`(?i)source[-_]?dest[-_]?check`),
	cloud.SettingTag:           regexp.MustCompile(`(?i)\bcreate[-_]?tags`),
	cloud.SettingHopLimit:      regexp.MustCompile(`(?i)modify[-_]?instance[-_]?metadata[-_]?options`),
	cloud.SettingTokens:        regexp.MustCompile(`(?i)modify[-_]?instance[-_]?metadata[-_]?options`),
	cloud.SettingScaleIn:       regexp.MustCompile(`(?i)set[-_]?instance[-_]?protection`),
	cloud.SettingRecord:        regexp.MustCompile(`(?i)change[-_]?resource[-_]?record[-_]?sets`),
	cloud.SettingRoute:         regexp.MustCompile(`(?i)\b(create|replace)[-_]?route\b`),
	cloud.SettingElasticIP:     regexp.MustCompile(`(?i)\bassociate[-_]?address`),
	cloud.SettingInterface:     regexp.MustCompile(`(?i)\battach[-_]?network[-_]?interface`),
	cloud.SettingAddress:       regexp.MustCompile(`(?i)\bassign[-_]?(private[-_]?ip|ipv6)[-_]?addresses`),
	cloud.SettingVolume:        regexp.MustCompile(`(?i)\battach[-_]?volume`),
}

// heldByOneInstance are the kinds that a new node's script may fail to get, since the old node still has them then.
var heldByOneInstance = []cloud.SettingKind{cloud.SettingElasticIP, cloud.SettingInterface, cloud.SettingAddress, cloud.SettingVolume}

// kindsSetByScripts returns the kinds of settings that the hooks, files and user data in some specs may make when a node boots.
func kindsSetByScripts(specs ...kops.Field) (kinds []cloud.SettingKind) {
	var scripts []string
	for _, spec := range specs {
		for _, item := range slices.Concat(spec.At("additionalUserData").Items(), spec.At("fileAssets").Items(), spec.At("hooks").Items()) {
			scripts = append(scripts, item.At("content").Text(), item.At("manifest").Text())
			scripts = append(scripts, lists.Map(item.At("execContainer", "command").Items(), kops.Field.Text)...)
		}
	}

	for kind, call := range scriptCalls {
		if slices.ContainsFunc(scripts, call.MatchString) {
			kinds = append(kinds, kind)
		}
	}

	return kinds
}
