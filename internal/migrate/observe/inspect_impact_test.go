package observe_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// describeImpact returns the rows of an impact and what is unknown, one line each.
func describeImpact(impact *audit.Impact) string {
	var lines []string
	for _, row := range impact.Workloads {
		lines = append(lines, fmt.Sprintf("%s: %s", row.Effect, row.Reason))
	}
	if impact.Unknown != "" {
		lines = append(lines, "unknown: "+impact.Unknown)
	}

	return strings.Join(lines, "\n")
}

func emptyDirAt(path string) string {
	return "{spec: {volumes: [{name: v, emptyDir: {}}], containers: [{name: a, volumeMounts: [{name: v, mountPath: " + path + "}]}]}}"
}

func TestWhatAMigrationDoesToAWorkload(t *testing.T) {
	const (
		surges   = "strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}"
		hasClaim = "{spec: {volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}"
		byZone   = "{spec: {topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: app}}}]}}"

		twice, single = "runsTwice: Its next pod starts first.", "down: Its only pod stops"
		losesData     = "losesData: Its only storage is an emptyDir."
	)
	admit := func(a nextpod.Admission, err error) func(*liveCluster) {
		return func(l *liveCluster) { l.admit = func() (nextpod.Admission, error) { return a, err } }
	}
	inZones := func(controlPlane string) func(*liveCluster) {
		return func(l *liveCluster) {
			l.nodes[0].Labels, l.nodes[1].Labels = map[string]string{"zone": controlPlane}, map[string]string{"zone": "a"}
		}
	}
	ignore := func(l *liveCluster) { l.options.Ignores = func(*corev1.Pod) bool { return true } }

	// In pods, + is a ready one. Each line of want is the beginning of a line of the impact.
	for name, tt := range map[string]struct {
		kind, spec, pod, pods, group string
		change                       func(*liveCluster)
		want                         string
	}{
		"one replica":          {want: twice},
		"two replicas":         {pods: "++"},
		"Recreate":             {spec: "strategy: {type: Recreate}", want: "down: Its strategy allows no surge"},
		"Recreate with two":    {spec: "strategy: {type: Recreate}", pods: "++"},
		"a claim":              {pod: hasClaim, want: "down: Only one node can mount"},
		"a StatefulSet":        {kind: "StatefulSet", want: single},
		"a quorum":             {kind: "StatefulSet", pods: "+++"},
		"down already":         {kind: "StatefulSet", pods: "-"},
		"a Job":                {kind: "Job"},
		"a DaemonSet":          {kind: "DaemonSet"},
		"a leader":             {kind: "StatefulSet", pods: "+-", want: "down: Only one pod is ready"},
		"a leader that surges": {spec: "strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 2}}", pods: "+-", want: "down: Only one pod is ready"},
		"a hung replica":       {pods: "+-"},
		"an ignored workload":  {pods: "++", change: ignore, want: "down: --ignore-pod"},
		"a pod on Fargate":     {kind: "StatefulSet", pod: "{spec: {nodeName: virtual}}"},

		"a zone without workers": {pod: byZone, change: inZones("b"), want: "down: No node can run its next pod"},
		"a single zone":          {pod: byZone, change: inZones("a"), want: twice},
		"the only worker":        {pods: "++", group: "rollingUpdate: {maxSurge: 0},", want: "down: It may fit nowhere"},
		"a manual group":         {group: "rollingUpdate: {drainAndTerminate: false},", want: "down: Your own drain"},
		"a full quota":           {change: admit(nextpod.Admission{QuotaIsFull: true}, nil), want: "down: Its ResourceQuota is full"},
		"an unknown quota":       {change: admit(nextpod.Admission{}, errors.New("timeout")), want: twice + "\nunknown: ResourceQuotas"},
		"an older role":          {change: func(l *liveCluster) { l.forbidden = []string{"patch pods"} }, want: "down: Muster may not"},
		"an unreadable owner":    {spec: "strategy: 7", want: "unknown: 1 workload could not be read"},
		"unreadable pods":        {change: func(l *liveCluster) { l.denied = "pods" }, want: "unknown: the cluster's pods were not read"},

		"Prometheus without a claim": {kind: "StatefulSet", pod: emptyDirAt("/prometheus"), want: losesData + "\n" + single},
		"a database in a Deployment": {pods: "++", pod: emptyDirAt("/var/lib/mysql"), want: losesData},
		"a Deployment's scratch":     {pods: "++", pod: emptyDirAt("/work")},
		"a StatefulSet's /tmp":       {kind: "StatefulSet", pods: "++", pod: emptyDirAt("/tmp")},
		"a StatefulSet's home":       {kind: "StatefulSet", pods: "++", pod: emptyDirAt("/home/app")},
		"a sidecar":                  {kind: "StatefulSet", pods: "++", pod: emptyDirAt("/var/lib/istio/data")},
	} {
		t.Run(name, func(t *testing.T) {
			kind, pods := cmp.Or(tt.kind, "Deployment"), cmp.Or(tt.pods, "+")
			l := newLiveCluster(t, "role: Node,", "role: Node, "+tt.group)
			l.owners = map[string]string{kind: fmt.Sprintf("spec: {replicas: %d, %s}", len(pods), cmp.Or(tt.spec, surges))}
			for _, state := range pods {
				if p := l.addPod(t, kind, cmp.Or(tt.pod, "{}")); state != '+' {
					p.Status.Conditions = nil
				}
			}
			if tt.change != nil {
				tt.change(l)
			}

			got := describeImpact(audit.CheckUpgrade(l.inspected(t, l), cluster.None).Impact)

			lines, wanted := strings.Split(got, "\n"), strings.Split(tt.want, "\n")
			matches := len(lines) == len(wanted) && (got == "") == (tt.want == "")
			for n := 0; matches && n < len(lines); n++ {
				matches = strings.HasPrefix(lines[n], wanted[n])
			}
			if !matches {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestAnAddonOfTheOnlyControlPlaneNodeIsDownOnlyIfThatIsReplaced(t *testing.T) {
	l := newLiveCluster(t)
	l.nodes[0].Labels = map[string]string{"role": "control-plane"}
	l.addPod(t, "Deployment", "{spec: {nodeName: i-masters, nodeSelector: {role: control-plane}}}")
	in := l.inspected(t, l)

	for to, want := range map[cluster.DNSMode]string{cluster.None: "down: It needs the only control-plane node.", cluster.Hybrid: ""} {
		if got := describeImpact(audit.CheckUpgrade(in, to).Impact); got != want {
			t.Errorf("to %s: got %q, want %q", to, got, want)
		}
	}
}

func TestNoPodRunsTwiceIfTheOperatorDrainsTheNodes(t *testing.T) {
	twice := audit.AffectedWorkload{Workload: "shop/deployment/app", Cause: audit.Cause{Effect: audit.RunsTwice}}

	got := audit.NewImpact([]audit.AffectedWorkload{twice}, "").IfOperatorDrains()
	if got.Count(audit.GoesDown) != 1 || got.Count(audit.RunsTwice) != 0 || got.Unknown == "" {
		t.Errorf("got %+v", got)
	}
}
