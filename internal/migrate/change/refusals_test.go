package change

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	wren = "wren.k8s.local"

	wrenSpec = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: wren.k8s.local
spec:
  api: {loadBalancer: {class: Network, type: Public}}
  cloudProvider: aws
  configBase: s3://kops-state/wren.k8s.local
  etcdClusters:
  - {name: main, etcdMembers: [{name: a, instanceGroup: cp-a}]}
  kubernetesVersion: 1.34.2
  networkCIDR: 172.20.0.0/16
  networking: {cilium: {}}
  subnets:
  - {cidr: 172.20.0.0/20, name: a, type: Private, zone: us-east-1a}
  - {cidr: 172.20.100.0/24, name: edge-a, type: Utility, zone: us-east-1a}
  topology: {dns: {type: Private}}
`
	wrenControlPlane = `apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: cp-a}
spec: {role: Master, image: ami-1e749f67, machineType: m5.large, minSize: 1, maxSize: 1, subnets: [a]}
`

	keepRouteByEdit     = "--set 'spec.networking.subnets[0].egress=External'"
	keepRouteByOverride = "--lifecycle-overrides Route=Ignore,NatGateway=Ignore,ElasticIP=Ignore"
)

// A refusingKops is kOps for a cluster that was changed by hand. The files of testdata have the ends of what kOps 1.36.2 has printed for
// such clusters on an emulated AWS.
type refusingKops struct {
	t *testing.T
	// refusal is the file with its output, and task the type of task that it refuses until that is ignored.
	refusal, task string
	// edit is what kops edit makes of the spec; nil if it refuses the edit.
	edit *strings.Replacer
}

// unmanageEgress is the edit that Muster asks for.
var unmanageEgress = []string{"name: a, type: Private", "name: a, egress: External, type: Private"}

func (k refusingKops) start(_ context.Context, args []string, out io.Writer) error {
	var file string
	spec := wrenSpec
	if at := slices.Index(args, "--state"); at >= 0 {
		file = filepath.Join(strings.TrimPrefix(args[at+1], "file://"), wren, "config")
		spec = k.read(file)
	}

	if args[0] == "edit" {
		if k.edit == nil {
			return errors.New("exit status 1")
		}
		return os.WriteFile(file, []byte(k.edit.Replace(spec)), 0o600)
	}

	ignores := func(task string) bool { return strings.Contains(strings.Join(args, " "), task+"=Ignore") }
	output := "No changes need to be applied\n"
	switch {
	case k.task == "NatGateway" && strings.Contains(spec, "egress: External"):
	case !ignores(k.task):
		_, err := io.WriteString(out, k.read("testdata/"+k.refusal))
		return errors.Join(err, errors.New("signal: interrupt"))
	case k.task == "NatGateway" && !ignores("Route"):
		output = k.read("testdata/route-without-nat.txt")
	}

	_, err := io.WriteString(out, output)
	return err
}

func (k refusingKops) read(file string) string {
	data, err := os.ReadFile(file)
	if err != nil {
		k.t.Error(err)
	}
	return string(data)
}

// migration returns a plan with one update of everything.
func (k refusingKops) migration() Migration {
	t, st := k.t, new(mem.Store)
	objects := map[string]string{
		"config": wrenSpec, "kops-version.txt": "1.35.1", "instancegroup/cp-a": wrenControlPlane,
		"instancegroup/workers": strings.NewReplacer("cp-a", "workers", "Master", "Node").Replace(wrenControlPlane),
	}
	for key, text := range objects {
		if _, err := st.Put(t.Context(), wren+"/"+key, []byte(text), store.Any); err != nil {
			t.Fatal(err)
		}
	}

	seen, err := observe.ReadStore(t.Context(), st, wren)
	if err != nil {
		t.Fatal(err)
	}
	seen.Cloud = &cloud.Observation{Cloud: cluster.AWS}

	binary := func(version string) *kopsbin.Kops {
		return &kopsbin.Kops{Path: "kops", Version: version, State: "s3://kops-state", Start: k.start}
	}
	return Migration{
		Store: st, Kops: binary("1.36.2"), OldKops: binary("1.35.1"),
		Plan:  plan.Plan{Problem: plan.Problem{Cluster: wren, Cloud: cluster.AWS, From: cluster.Gossip, To: cluster.None, Via: plan.Kops}},
		Seen:  seen,
		Input: audit.Input{Spec: seen.Spec, Manifest: seen.Features, Version: seen.Version},
	}
}

func replacedRoute(t *testing.T, edit ...string) refusingKops {
	k := refusingKops{t: t, refusal: "route-refused.txt", task: "NatGateway"}
	if len(edit) > 0 {
		k.edit = strings.NewReplacer(edit...)
	}
	return k
}

func review(t *testing.T, m Migration) Forecast {
	t.Helper()
	forecast, err := ReviewPlan(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	return forecast
}

// onlyChange returns the one finding of a forecast.
func onlyChange(t *testing.T, f Forecast) audit.Drift {
	t.Helper()
	if len(f.Found.Drift) != 1 || f.Found.Refusal != "" {
		t.Fatalf("got the changes %+v and the refusal %q, want one change", f.Found.Drift, f.Found.Refusal)
	}
	return f.Found.Drift[0]
}

func TestAChangeByHandThatKopsRefusesIsNamedWithATriedFix(t *testing.T) {
	const route, target = "Route/private-us-east-1a-0.0.0.0/0", "leads to i-2bc528f4479aff4a9 instead of kOps's NAT gateway"

	for _, tt := range []struct {
		name                string
		kops                refusingKops
		via                 plan.Executor
		resource, text, fix string
	}{
		{"a route", replacedRoute(t, unmanageEgress...), plan.Kops, route, target, keepRouteByEdit},
		{"a route, if kOps refuses the edit", replacedRoute(t), plan.Kops, route, target, keepRouteByOverride},
		{"a route, if the edit has no effect", replacedRoute(t, "m5.large", "m5.large"), plan.Kops, route, target, keepRouteByOverride},
		{"a route whose gateway Terraform would destroy", replacedRoute(t, unmanageEgress...), plan.Terraform, route, target, "make the route lead to"},
		{
			"an encrypted copy of a volume", refusingKops{t: t, refusal: "volume-refused.txt", task: "EBSVolume"}, plan.Kops,
			"EBSVolume/a.etcd-main." + wren, "its Encrypted is not what the spec asks for", "--lifecycle-overrides EBSVolume=Ignore",
		},
		{
			"two volumes, either of which etcd-manager may mount", refusingKops{t: t, refusal: "two-volumes-refused.txt", task: "EBSVolume"}, plan.Kops,
			"EBSVolume/a.etcd-main." + wren, "another resource has the name", "remove the cluster's tags",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := tt.kops.migration()
			m.Plan.Problem.Via = tt.via

			got := onlyChange(t, review(t, m))
			if got.Resource != tt.resource || !strings.Contains(got.Text, tt.text) || !strings.Contains(got.Fix, tt.fix) {
				t.Errorf("got %+v, want %s with %q and the fix %q", got, tt.resource, tt.text, tt.fix)
			}
		})
	}
}

func TestAFixThatCausesANewBlockerIsNotOffered(t *testing.T) {
	k := replacedRoute(t, append([]string{"kubernetesVersion: 1.34.2", "kubernetesVersion: 1.25.0"}, unmanageEgress...)...)

	got := onlyChange(t, review(t, k.migration()))
	if !strings.Contains(got.Fix, keepRouteByOverride) || !strings.Contains(got.Fix, "An edit of the spec fails (it causes the blocker MU") {
		t.Errorf("the fix is %q, want the override, and why the edit has failed", got.Fix)
	}
}

func TestTheOperatorCanOnlyKeepWhatKopsRefuses(t *testing.T) {
	for name, k := range map[string]refusingKops{"with an edit": replacedRoute(t, unmanageEgress...), "with overrides": replacedRoute(t)} {
		t.Run(name, func(t *testing.T) {
			m := k.migration()
			forecast := review(t, m)
			route := onlyChange(t, forecast)

			questions := forecast.Questions([]audit.Finding{{Values: route.Values, IsChoice: route.IsChoice}}, shell.Target{Name: wren})
			if len(questions) != 1 || !questions[0].CanKeep() || questions[0].CanChange {
				t.Fatalf("got %+v, want one question whose only answer is keep", questions)
			}

			var err error
			m.Store, m.Overrides, err = forecast.Keep(t.Context(), m.Store, wren, questions)
			if err != nil {
				t.Fatal(err)
			}
			if found := review(t, m).Found; len(found.Drift) > 0 || found.Refusal != "" {
				t.Errorf("after the answer: %+v", found)
			}
		})
	}
}

// Other overrides are replaced by ExistsAndWarnIfChanges for such a plan, with which kOps would refuse the cluster again.
func TestWhatKopsHasToIgnoreStaysIgnoredIfThePlanCreatesALoadBalancer(t *testing.T) {
	m := replacedRoute(t).migration()
	m.Overrides = strings.TrimPrefix(keepRouteByOverride, "--lifecycle-overrides ")
	m.Plan.Steps = []plan.Planned{{ID: plan.StepMakeBalancer}}

	if got := newPlanReview(m).reviewer.Overrides; got != m.Overrides {
		t.Errorf("got %s, want %s", got, m.Overrides)
	}
}

func TestAcceptingAChangeDoesNotEndKopsRefusal(t *testing.T) {
	m := replacedRoute(t).migration()
	m.Accepted = []audit.Acceptance{{ID: "MU750", Reason: "every change is fine", Until: time.Now().AddDate(0, 1, 0)}}

	if found := review(t, m).Found; !strings.Contains(found.Refusal, "field is immutable") {
		t.Errorf("got %+v, want kOps's refusal", found)
	}
}

func TestARefusalThatAnEditOfTheSpecExplainsIsNoChangeByHand(t *testing.T) {
	m := refusingKops{t: t, refusal: "volume-refused.txt", task: "EBSVolume"}.migration()
	applied, err := unapplied.ParseCompleted([]byte(strings.Replace(wrenSpec, "instanceGroup: cp-a", "instanceGroup: cp-b", 1)))
	if err != nil {
		t.Fatal(err)
	}
	m.Input.Inspection.LastUpdate.Completed = applied

	if found := review(t, m).Found; len(found.Drift) > 0 || !strings.Contains(found.Refusal, "Field cannot be changed") {
		t.Errorf("got %+v, want only kOps's refusal", found)
	}
}
