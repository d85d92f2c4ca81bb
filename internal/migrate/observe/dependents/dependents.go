// Package dependents reads from a cluster's API which pods depend on the nodes' hosts
// files or on protokube: pods in the host network with a copy of /etc/hosts that use
// the cluster's own names, pods that mention protokube, and pods and Services for which
// dns-controller publishes names.
//
// It reads pods, the ConfigMaps of those in the host network, and Services. [Leftovers] finds
// what kOps leaves of gossip after a migration. The package writes nothing
// and evaluates nothing; package audit does. It does not see what a program reads from
// elsewhere, such as a kubeconfig on the node's disk or in a Secret. Values of
// environment variables are searched but not kept.
package dependents

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

const (
	maxPage         = 64 << 20 // bytes of a list
	maxConfig       = 4 << 20  // bytes of a ConfigMap
	maxConfigs      = 500      // ConfigMaps that are read
	concurrentReads = 8        // ConfigMaps read at a time
)

// Read returns the workloads of the named cluster. It fails if pods cannot be listed; a
// ConfigMap that cannot be read is a gap.
func Read(ctx context.Context, api pages.Getter, cluster string) (*audit.Workloads, error) {
	var pods []corev1.Pod
	err := pages.Each(ctx, api, "api/v1/pods", metav1.ListOptions{FieldSelector: "status.phase=Running"}, func(p corev1.Pod) {
		_, depends := describePod(&p, nil, cluster)
		mayDepend := depends || p.Spec.HostNetwork // through a ConfigMap
		if mayDepend && !health.IsTrial(&p) {
			p.ManagedFields = nil // which are most of a pod's memory
			pods = append(pods, p)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}

	configs, gaps := readConfigs(ctx, api, pods)
	found := &audit.Workloads{Pods: groupPods(pods, configs, cluster), Gaps: gaps}
	addServices(ctx, api, cluster, found)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return found, nil
}

// configRef identifies a ConfigMap.
type configRef struct{ namespace, name string }

// readConfigs reads the ConfigMaps of pods in the host network.
func readConfigs(ctx context.Context, api pages.Getter, pods []corev1.Pod) (texts map[configRef]string, gaps []cloud.Gap) {
	var refs []configRef
	for _, p := range pods {
		if p.Spec.HostNetwork {
			for _, name := range configMapNames(&p) {
				refs = append(refs, configRef{p.Namespace, name})
			}
		}
	}
	slices.SortFunc(refs, func(a, b configRef) int {
		return strings.Compare(a.namespace+"/"+a.name, b.namespace+"/"+b.name)
	})
	if refs = slices.Compact(refs); len(refs) > maxConfigs {
		gaps = append(gaps, cloud.Gap{What: "ConfigMaps", Why: fmt.Sprintf("host-network pods mount %d ConfigMaps, of which only %d were read", len(refs), maxConfigs)})
		refs = refs[:maxConfigs]
	}
	found := make([]string, len(refs))
	errs := make([]error, len(refs))
	var g errgroup.Group
	g.SetLimit(concurrentReads)
	for i, ref := range refs {
		g.Go(func() error {
			var config struct {
				Data map[string]string `json:"data"`
			}
			errs[i] = api.Get(ctx, path.Join("api/v1/namespaces", ref.namespace, "configmaps", ref.name), nil, maxConfig, &config)
			for _, text := range config.Data {
				found[i] += text + "\n"
			}
			return nil
		})
	}
	_ = g.Wait() // errors are in errs
	texts = map[configRef]string{}
	for i, ref := range refs {
		if errs[i] != nil {
			gaps = append(gaps, cloud.Gap{What: "ConfigMap", Subject: ref.namespace + "/" + ref.name, Why: errs[i].Error()})
			continue
		}
		texts[ref] = found[i]
	}
	return texts, gaps
}

// groupPods returns the pods that depend on gossip, with one entry for all pods of an owner that have the same
// properties.
func groupPods(pods []corev1.Pod, configs map[configRef]string, cluster string) []audit.Workload {
	found := []audit.Workload{}
	at := map[string]int{}
	for _, p := range pods {
		w, depends := describePod(&p, configs, cluster)
		if !depends {
			continue
		}
		key := fmt.Sprint(w)
		n, ok := at[key]
		if !ok {
			n = len(found)
			at[key] = n
			found = append(found, w)
		}
		found[n].Pods++
	}
	slices.SortFunc(found, func(a, b audit.Workload) int {
		return strings.Compare(a.Namespace+"/"+a.Owner, b.Namespace+"/"+b.Owner)
	})
	return found
}

// describePod returns what a pod uses of gossip; false if it uses nothing.
func describePod(p *corev1.Pod, configs map[configRef]string, cluster string) (audit.Workload, bool) {
	w := audit.Workload{
		Namespace: p.Namespace, Owner: describeOwner(p), HostNetwork: p.Spec.HostNetwork, MountsHosts: mountsHosts(p),
		Names: clusterNames(p, cluster, configs), Protokube: mentions(p, "protokube"), Published: publishedNames(p.Annotations, cluster),
	}

	return w, len(w.Names) > 0 || w.Protokube || len(w.Published) > 0
}

func containersOf(p *corev1.Pod) []corev1.Container {
	return slices.Concat(p.Spec.InitContainers, p.Spec.Containers)
}

// describeOwner returns the kind and the name of the pod's workload.
func describeOwner(p *corev1.Pod) string {
	_, workload := health.OwnersOf(p)
	switch workload.Kind {
	case "Pod":
		return "pod " + p.Name
	case "Node": // a static pod's name ends with its node's
		return "static pod " + strings.TrimSuffix(p.Name, "-"+workload.Name)
	}

	return workload.Kind + " " + workload.Name
}

// configMapNames returns the names of the pod's ConfigMaps, sorted, without kube-root-ca.crt.
func configMapNames(p *corev1.Pod) (names []string) {
	for _, v := range p.Spec.Volumes {
		if v.ConfigMap != nil {
			names = append(names, v.ConfigMap.Name)
		}
		if v.Projected != nil {
			for _, s := range v.Projected.Sources {
				if s.ConfigMap != nil {
					names = append(names, s.ConfigMap.Name)
				}
			}
		}
	}

	for _, c := range containersOf(p) {
		for _, e := range c.Env {
			if e.ValueFrom != nil && e.ValueFrom.ConfigMapKeyRef != nil {
				names = append(names, e.ValueFrom.ConfigMapKeyRef.Name)
			}
		}
		for _, e := range c.EnvFrom {
			if e.ConfigMapRef != nil {
				names = append(names, e.ConfigMapRef.Name)
			}
		}
	}

	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(n string) bool { return n == "" || n == "kube-root-ca.crt" })
}

// mentions reports whether a command, argument or environment variable contains text.
func mentions(p *corev1.Pod, text string) bool {
	for _, c := range containersOf(p) {
		for _, word := range slices.Concat(c.Command, c.Args) {
			if strings.Contains(word, text) {
				return true
			}
		}
		for _, e := range c.Env {
			if strings.Contains(e.Value, text) {
				return true
			}
		}
	}

	return false
}

// clusterNames returns the names of the cluster that the pod's configuration contains.
func clusterNames(p *corev1.Pod, cluster string, configs map[configRef]string) (names []string) {
	for _, short := range []string{kops.APIInternalPrefix, kops.ControllerPrefix} {
		name := short + cluster
		isInConfig := func(c string) bool { return strings.Contains(configs[configRef{p.Namespace, c}], name) }
		if mentions(p, name) || p.Spec.HostNetwork && slices.ContainsFunc(configMapNames(p), isInConfig) {
			names = append(names, name)
		}
	}

	return names
}

// mountsHosts reports whether every container, init containers aside, mounts the
// node's /etc/hosts. Any other has a copy from when it started.
func mountsHosts(p *corev1.Pod) bool {
	from := map[string]string{}
	for _, v := range p.Spec.Volumes {
		if v.HostPath != nil {
			from[v.Name] = path.Clean(v.HostPath.Path)
		}
	}

	isHosts := func(m corev1.VolumeMount) bool {
		at := path.Clean(m.MountPath)
		return from[m.Name] == at && (at == "/etc/hosts" || at == "/etc")
	}
	for _, c := range p.Spec.Containers {
		if !slices.ContainsFunc(c.VolumeMounts, isHosts) {
			return false
		}
	}

	return true
}
