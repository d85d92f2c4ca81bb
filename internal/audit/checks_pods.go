package audit

import (
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

const volumeInZone = "MU761"

// savePods returns a command that writes some pods to files. Each is NAMESPACE/pod/NAME. If they are too many to name, it writes all pods.
func savePods(t shell.Target, pods []string) shell.Line {
	const mostNamed = 10

	byNamespace := map[string][]string{}
	for _, p := range pods {
		namespace, object, _ := strings.Cut(p, "/")
		byNamespace[namespace] = append(byNamespace[namespace], object)
	}
	if len(pods) > mostNamed || len(byNamespace) > firstFew {
		return t.Kubectl("get pods --all-namespaces --output yaml > pods.yaml")
	}

	var commands []shell.Line
	for _, namespace := range slices.Sorted(maps.Keys(byNamespace)) {
		commands = append(commands, t.Kubectl("-n %s get %s --output yaml > %s", namespace, byNamespace[namespace], "pods-"+namespace+".yaml"))
	}

	return shell.Chain(commands...)
}

// A ZonalVolume is a PersistentVolume that is used on a node whose instance group also launches nodes in zones that the volume cannot be
// attached in.
type ZonalVolume struct {
	Claim, Zone, Group string
	// HasFewNodes is true if each group of workers in the volume's zone has fewer nodes than zones, so that even balanced groups may all
	// leave that zone.
	HasFewNodes bool
}

// checkZonalVolumes blocks a migration that may leave a zone by chance. Otherwise only a lack of capacity would do that, and the roll looks
// for a node in the zone before it evicts a pod.
func checkZonalVolumes(in Input, r *Report) {
	var likely, unlikely, groups []string
	for _, v := range in.Inspection.Run.ZonalVolumes {
		groups = lists.Union(groups, []string{v.Group})
		if v.HasFewNodes {
			likely = append(likely, v.Claim+" ("+v.Zone+")")
		} else {
			unlikely = append(unlikely, v.Claim+" ("+v.Zone+")")
		}
	}
	if len(groups) == 0 {
		return
	}

	f := r.addFinding(volumeInZone, in.Spec.Name, "the volumes of %s are tied to a zone, and %s may launch their nodes' replacements in another",
		humanize.FirstFew(append(likely, unlikely...), ", "), humanize.FirstFew(groups, ", "))
	if len(likely) == 0 {
		f.Severity, f.Blocks = Low, Nothing
	}
}
