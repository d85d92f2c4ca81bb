package problem

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
)

// planLarge plans for lyra with 300 workers, whose group has a rollingUpdate.
func planLarge(t *testing.T, rollingUpdate string, o plan.Options) plan.Plan {
	t.Helper()
	c := lyraSpec(t, "minSize: 2, maxSize: 4", "minSize: 300, maxSize: 400, rollingUpdate: {"+rollingUpdate+"}")
	return mustFind(t, new(FromSpec(c, kops.Release135, o)))
}

func TestPlanShowsTheLimitThatApplies(t *testing.T) {
	tenth, three := limit.Amount{N: 10, Percent: true}, limit.Amount{N: 3}
	for name, test := range map[string]struct {
		spec          string
		options       plan.Options
		most, minutes int
		description   string
	}{
		"kOps's default": {"", plan.Options{KeepsKopsLimit: true}, 1, 1558, "1 worker at a time across all instance groups, by the spec's rollingUpdate"},
		"the spec's":     {"maxSurge: 9%, maxUnavailable: 3", plan.Options{}, 30, 65, "30 workers at a time across all instance groups, by the spec's rollingUpdate"},
		"a percentage":   {"", plan.Options{MaxAway: tenth}, 30, 65, "30 workers at a time across all instance groups, by --max-away 10% of 300 workers"},
		"a number":       {"maxSurge: 50%", plan.Options{MaxAway: three}, 3, 530, "3 workers at a time across all instance groups, by --max-away.\n"},
		"a lab":          {"maxSurge: 50%", plan.Options{Via: plan.Lab, MaxAway: three}, 1, 1325, "a lab replaces 1 worker at a time; --max-away does not apply"},
		"Terraform": {"maxSurge: 10%", plan.Options{Via: plan.Terraform, MaxAway: three}, 30, 48,
			"kops rolling-update replaces 30 workers at a time at most, one instance group after the other, by the spec's rollingUpdate; with reconcile --terraform, Muster replaces 3 at a time across all instance groups"},
	} {
		t.Run(name, func(t *testing.T) {
			data, err := plan.NewFile(planLarge(t, test.spec, test.options), nil).YAML()
			if err != nil {
				t.Fatal(err)
			}
			f, err := plan.Read(t.Context(), "plan.yaml", data, "")
			if err != nil {
				t.Fatal(err)
			}
			if p := f.Problem; p.Limit() != test.options.MaxAway || p.Options().MaxAway != p.Limit() || p.MaxWorkersAway() != test.most {
				t.Errorf("limit %v, %d away at most; want %v, %d", p.Limit(), p.MaxWorkersAway(), test.options.MaxAway, test.most)
			}
			if !strings.Contains(explain.Plan(f), " "+test.description) {
				t.Errorf("no limit %q in:\n%s", test.description, explain.Plan(f))
			}
			minutes := 0
			for _, s := range f.Steps {
				if s.ID == plan.StepCanary || s.ID == plan.StepRollWorkers {
					minutes += s.Cost.Minutes
				}
			}
			if minutes != test.minutes {
				t.Errorf("the workers take %d min, want %d", minutes, test.minutes)
			}
		})
	}
}

func TestPlanCountsTheExtraInstances(t *testing.T) {
	for name, test := range map[string]struct {
		spec            string
		options         plan.Options
		extra, canaries int
	}{
		"no limit":           {"", plan.Options{}, 300, 0},
		"the limit of kOps":  {"", plan.Options{KeepsKopsLimit: true}, 1, 1},
		"the spec's":         {"maxSurge: 9%, maxUnavailable: 3", plan.Options{}, 27, 1},
		"no surge":           {"maxSurge: 0", plan.Options{}, 0, 1},
		"--max-away":         {"", plan.Options{MaxAway: limit.Amount{N: 7}}, 7, 1},
		"the operator rolls": {"", plan.Options{Via: plan.Terraform}, 0, 1},
	} {
		pl := planLarge(t, test.spec, test.options)
		canary, err := pl.FindStep(string(plan.StepCanary))
		if got := pl.Problem.ExtraInstances(); err != nil || got != test.extra || canary.Cost.Replaced != test.canaries {
			t.Errorf("%s: %d extra instances, and the canaries replace %d (%v); want %d and %d", name, got, canary.Cost.Replaced, err, test.extra, test.canaries)
		}
	}
}

func TestAStoredPlanWithANegativeSoakIsRefused(t *testing.T) {
	pl := planLarge(t, "", plan.Options{})
	pl.Problem.SoakSeconds = new(-1)
	data, err := plan.NewFile(pl, nil).YAML()
	if err != nil {
		t.Fatal(err)
	}

	if _, err := plan.Read(t.Context(), "plan.yaml", data, ""); err == nil || !strings.Contains(err.Error(), "--soak of -1 seconds") {
		t.Errorf("got %v; want a refusal that names --soak", err)
	}
}

func TestTheLimitDoesNotChangeTheOrderOfSteps(t *testing.T) {
	for _, o := range []plan.Options{{}, {NoTemporaryChanges: true}, {To: cluster.Hybrid}} {
		slow := planLarge(t, "", o)
		o.MaxAway = limit.Amount{N: 100, Percent: true}
		if diff := cmp.Diff(plan.IDs(slow.Steps), plan.IDs(planLarge(t, "", o).Steps)); diff != "" || len(slow.Steps) == 0 {
			t.Errorf("%+v: %d steps (-slow +fast):\n%s", o, len(slow.Steps), diff)
		}
	}
}

func TestAnUnreadableRollingUpdateIsRefused(t *testing.T) {
	if r := planLarge(t, "maxSurge: some", plan.Options{}).Refused; r == nil || !strings.Contains(r.Why, "rollingUpdate.maxSurge of nodes") {
		t.Errorf("got %+v; want a refusal that names the field", r)
	}
}
