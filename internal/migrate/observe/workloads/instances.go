package workloads

import (
	"context"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
)

// A claimReader finds the settings of instances that objects in the cluster ask a controller for.
type claimReader struct {
	kinds []cloud.SettingKind
	// objects names what read reads. It returns the keys and values of the claimed settings.
	objects string
	read    func(ctx context.Context, api pages.Getter) (map[string]bool, error)
}

var claimReaders = []claimReader{
	{[]cloud.SettingKind{cloud.SettingLoadBalancer, cloud.SettingTarget}, "TargetGroupBindings", readBoundTargetGroups},
	{[]cloud.SettingKind{cloud.SettingVolume}, "PersistentVolumes and Nodes", readVolumesOfPods},
	{[]cloud.SettingKind{cloud.SettingRecord}, "the annotations of Services and pods", readAnnotatedNames},
}

// dropManagedSettings removes the settings of instances that a controller makes again for new nodes. It makes no request unless an instance
// has such a setting. One of which that cannot be told stays, since it may be lost.
func dropManagedSettings(ctx context.Context, c *observe.Cluster, api pages.Getter) {
	ctx, cancel := context.WithTimeout(ctx, observe.InspectTimeout)
	defer cancel()

	for _, reader := range claimReaders {
		settings := c.Inspection.Run.InstanceSettings
		isOfKind := func(s cloud.InstanceSetting) bool { return slices.Contains(reader.kinds, s.Kind) }
		if !slices.ContainsFunc(settings, isOfKind) {
			continue
		}

		claimed, err := reader.read(ctx, api)
		if err != nil {
			noteUnreadClaims(c, reader, err)
		}

		c.Inspection.Run.InstanceSettings = slices.DeleteFunc(settings, func(s cloud.InstanceSetting) bool {
			return isOfKind(s) && (claimed[s.Value] || s.Key != "" && claimed[s.Key])
		})
	}
}

// noteUnreadClaims turns the settings that a controller may manage into warnings if the user lacks the permission, which is
// optional. Any other failure leaves it unknown whether the migration can start.
func noteUnreadClaims(c *observe.Cluster, reader claimReader, err error) {
	if !kube.IsDenied(err) {
		c.AddInspectionGap(reader.objects, humanize.Line(err.Error()))
		return
	}

	c.AddSkippedCheck(reader.objects, humanize.Line(err.Error())+"; "+access.Advice)
	for i, s := range c.Inspection.Run.InstanceSettings {
		isClassic := s.Kind == cloud.SettingLoadBalancer && s.Key == ""
		if slices.Contains(reader.kinds, s.Kind) && !isClassic && !s.IsDeleted {
			c.Inspection.Run.InstanceSettings[i].Doubt = "a controller may manage it"
		}
	}
}

// readBoundTargetGroups returns the ARNs and names of the target groups whose targets the AWS Load Balancer Controller registers.
func readBoundTargetGroups(ctx context.Context, api pages.Getter) (map[string]bool, error) {
	const collection = "/apis/elbv2.k8s.aws/v1beta1"

	// Every user may ask whether an API exists, but gets a refusal for a resource that it may not list even if it does not.
	err := api.Get(ctx, collection, nil, maxPageBytes, &struct{}{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}

	type binding struct {
		Spec struct{ TargetGroupARN, TargetGroupName string }
	}
	bound := map[string]bool{}
	err = eachObject(ctx, api, collection+"/targetgroupbindings", func(b binding) {
		bound[b.Spec.TargetGroupARN], bound[b.Spec.TargetGroupName] = true, true
	})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}

	return bound, err
}

// readVolumesOfPods returns the IDs of the volumes that Kubernetes attaches, of which those that somebody has created have none of its tags.
func readVolumesOfPods(ctx context.Context, api pages.Getter) (map[string]bool, error) {
	ids := map[string]bool{}
	err := eachObject(ctx, api, "/api/v1/persistentvolumes", func(v struct{ Spec corev1.PersistentVolumeSource }) {
		if v.Spec.CSI != nil {
			ids[v.Spec.CSI.VolumeHandle] = true
		}
		if v.Spec.AWSElasticBlockStore != nil {
			ids[path.Base(v.Spec.AWSElasticBlockStore.VolumeID)] = true // which may be aws://ZONE/ID
		}
	})
	if err != nil {
		return ids, err
	}

	// A pod can also name a volume itself.
	type node struct {
		Status struct{ VolumesAttached []corev1.AttachedVolume }
	}
	err = eachObject(ctx, api, "/api/v1/nodes", func(n node) {
		for _, v := range n.Status.VolumesAttached {
			name := string(v.Name)
			ids[name[strings.LastIndexAny(name, "^/")+1:]] = true
		}
	})

	return ids, err
}

// nameAnnotations ask dns-controller and external-dns for records.
var nameAnnotations = []string{
	"dns.alpha.kubernetes.io/external", "dns.alpha.kubernetes.io/internal",
	"external-dns.alpha.kubernetes.io/hostname", "external-dns.alpha.kubernetes.io/internal-hostname",
}

// readAnnotatedNames returns the DNS names that Services and pods ask for. kOps's dns-controller publishes a gossip name only by gossip.
func readAnnotatedNames(ctx context.Context, api pages.Getter) (map[string]bool, error) {
	type object struct {
		Metadata struct{ Annotations map[string]string }
	}

	names := map[string]bool{}
	add := func(o object) {
		for _, key := range nameAnnotations {
			for name := range strings.SplitSeq(o.Metadata.Annotations[key], ",") {
				name = strings.ToLower(strings.TrimSuffix(strings.TrimSpace(name), "."))
				names[name] = !cluster.IsGossipName(name)
			}
		}
	}

	if err := eachObject(ctx, api, "/api/v1/services", add); err != nil {
		return names, err
	}

	return names, eachObject(ctx, api, "/api/v1/pods", add)
}
