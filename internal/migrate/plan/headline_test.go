package plan_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// listedStep matches a step in the text of a plan: its number, ID and marks, and its reason in the next line.
var listedStep = regexp.MustCompile(`(?m)^ *(\d+)  \S.* \(([a-z-]+)\)(?:  \[(.*)\])?\n {7}\S.*$`)

// checkHeadline compares the first two lines of a plan's text with the list of steps below them, and with what the
// search has stored: the rollbacks, the totals and the announced downtime. It does not call [plan.File.Headline].
func checkHeadline(t *testing.T, f plan.File) {
	t.Helper()
	if len(f.Steps) == 0 {
		return
	}
	text := explain.Plan(f)
	headline, _, _ := strings.Cut(text, "\n\n")
	description := func(want string) {
		t.Helper()
		if !strings.Contains(headline, want) {
			t.Errorf("the headline lacks %q:\n%s", want, text)
		}
	}
	description(fmt.Sprintf(", %s, about %s, %s replaced, ", humanize.Count(len(f.Steps), "step"), humanize.Minutes(f.Cost.Minutes), humanize.Count(f.Replaced.Total, "node")))

	listed := listedStep.FindAllStringSubmatch(text, -1)
	if len(listed) != len(f.Steps) || len(f.Rollbacks) != len(f.Steps) {
		t.Fatalf("%d steps, %d of them listed in the same layout, %d rollbacks:\n%s", len(f.Steps), len(listed), len(f.Rollbacks), text)
	}
	limit := slices.IndexFunc(f.Rollbacks, func(w plan.PlannedRollback) bool { return w.WhyImpossible != "" })
	var approvals []string
	for i, s := range f.Steps {
		number, id, marks := listed[i][1], listed[i][2], listed[i][3]
		downtime := slices.ContainsFunc(f.Certificate.Outages, func(o string) bool { return strings.HasPrefix(o, "step "+number+": ") })
		last := strings.Contains(marks, "no rollback afterwards")
		switch {
		case id != string(s.ID), strings.Contains(marks, "needs approval") != s.NeedsApproval, strings.Contains(marks, "API downtime") != downtime:
			t.Errorf("step %s is listed as %s [%s]; approval: %t, downtime: %t", s.ID, id, marks, s.NeedsApproval, downtime)
		case i == limit && !(last && s.NeedsApproval && s.Irreversible):
			t.Errorf("step %s is the first without a rollback, and is listed with [%s]", s.ID, marks)
		case last && f.Rollbacks[i].WhyImpossible == "":
			t.Errorf("step %s has the rollback %v, and is listed with [%s]", s.ID, f.Rollbacks[i].Steps, marks)
		case limit >= 0 && i > limit && f.Rollbacks[i].WhyImpossible == "":
			t.Errorf("step %s has a rollback, though the headline ends them at step %d", s.ID, limit)
		}
		if s.NeedsApproval {
			approvals = append(approvals, number)
		}
	}
	switch limit {
	case -1:
		description("\nRollback is possible after every step. ")
	case 0:
		description("\nRollback is not possible. ")
	default:
		description(fmt.Sprintf("\nRollback is possible until step %d starts. ", limit+1))
	}
	sentence := regexp.MustCompile(`\. ([^.]*) needs? approval\.`).FindString(headline)
	if named := regexp.MustCompile(`\d+`).FindAllString(sentence, -1); sentence == "" || !slices.Equal(named, approvals) {
		t.Errorf("steps %v need approval, and the headline says %q", approvals, sentence)
	}
	if none := len(f.Certificate.Outages) == 0; none != strings.Contains(headline, ", no API downtime.") || none == strings.Contains(headline, " min of API downtime.") {
		t.Errorf("the downtime is %q, and the headline says:\n%s", f.Certificate.Outages, headline)
	}
	installs := slices.ContainsFunc(f.Steps, func(s plan.Planned) bool {
		return s.ID == plan.StepAddAgent || s.ID == plan.StepServe || s.ID == plan.StepPreserveHosts
	})
	if nothing := strings.Contains(headline, "installs nothing on nodes"); nothing != (!installs && f.Problem.Via != plan.Lab) {
		t.Errorf("the steps are %v, and the headline says:\n%s", plan.StepNames(f.Plan), headline)
	}
}

// The plans of the transcripts, and of the samples as their cloud shows them, are checked by the tests that make them.
func TestTheHeadlineOfEachManifestAgreesWithItsSteps(t *testing.T) {
	for _, path := range append(fixture.SampleManifests(t), fixture.Path("examples/atlas.k8s.local.yaml")) {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		c, err := cluster.Parse(path, data)
		if err != nil {
			t.Fatal(err)
		}
		checkHeadline(t, plan.NewFile(plan.MustFind(t, new(problem.FromSpec(c, kops.Release135, plan.Options{CreateBalancer: true}))), nil))
	}
}

func TestTheHeadlineAgreesWithTheStepsOfUnusualPlans(t *testing.T) {
	on := func(cloud cluster.Cloud) *plan.Problem {
		return plan.With(plan.Gossiping(3, 4), func(p *plan.Problem) { p.Cloud, p.Starts[0].State.ControlPlaneOldNodeup = cloud, false })
	}
	for name, tt := range map[string]struct {
		problem *plan.Problem
		want    string
	}{
		"one control-plane node":       {plan.Gossiping(1, 1), "2 nodes replaced, about 4 min of API downtime."},
		"downtime for each of three":   {on(cluster.DigitalOcean), "about 9 min of API downtime."},
		"OpenStack":                    {on(cluster.OpenStack), "Rollback is possible until step"},
		"to hybrid":                    {plan.With(plan.Gossiping(3, 4), func(p *plan.Problem) { p.To = cluster.Hybrid }), "possible after every step. No step needs approval."},
		"floating IPs that you set up": {plan.WithClassic(plan.Terraform), "installs muster-agent and muster-peer on nodes."},
		"a boothook":                   {plan.With(plan.Gossiping(3, 4), func(p *plan.Problem) { p.PreserveHosts = []string{"nodes-a"} }).Starting(func(s *plan.State) { s.BoothookMissing, s.BoothookUnapplied = true, true }), "installs a boothook on nodes."},
	} {
		t.Run(name, func(t *testing.T) {
			f := plan.NewFile(plan.MustPlan(t, tt.problem), nil)
			checkHeadline(t, f)
			if headline, _, _ := strings.Cut(explain.Plan(f), "\n\n"); !strings.Contains(headline, tt.want) {
				t.Errorf("no %q in:\n%s", tt.want, headline)
			}
		})
	}
}

func TestLastRollbackPointWaitsForApprovalWithReason(t *testing.T) {
	s := readSample(t, "hybrid-1.36-empty-endpoints")
	c, r := s.spec(t)
	p, err := problem.FromObservation(c, r, s.stored(), s.observation(t), plan.Options{})
	if err != nil {
		t.Fatal(err)
	}
	f := plan.NewFile(plan.MustPlan(t, &p), nil)
	h := f.Headline()
	if h.NoRollback == 0 || h.NoRollback == len(f.Steps) || h.RollbackUntil != h.NoRollback-1 {
		t.Fatalf("%+v; want rollback to end before the last step", h)
	}
	step := f.Steps[h.NoRollback-1]
	if !step.NeedsApproval || !strings.Contains(step.Why, "previous launch templates have no API address") {
		t.Errorf("step %s: approval %t, reason %q", step.ID, step.NeedsApproval, step.Why)
	}

	// An earlier release stored that step without the approval.
	released := f
	released.Steps = slices.Clone(f.Steps)
	old := &released.Steps[step.Number-1]
	old.NeedsApproval, old.Irreversible = false, false
	if !released.StepsToRun()[step.Number-1].NeedsApproval || !slices.Equal(released.Headline().Approvals, h.Approvals) || !slices.Equal(released.Labels(*old), f.Labels(step)) {
		t.Errorf("a released plan has the approvals %v and the marks %q; want %v and %q", released.Headline().Approvals, released.Labels(*old), h.Approvals, f.Labels(step))
	}
	if old.NeedsApproval {
		t.Error("the stored step was changed, which would break the file's checksum")
	}
}

func TestAnInterruptedSearchPromisesNoRollback(t *testing.T) {
	f := plan.File{Plan: plan.MustPlan(t, plan.Gossiping(3, 4))}
	for found, want := range map[int]string{4: "possible until step 5 starts, and unknown afterwards", 0: "unknown, because the search for it was interrupted"} {
		short := f
		short.Rollbacks = f.Rollbacks[:found]
		if got := short.Headline().DescribeRollback(); got != want {
			t.Errorf("with %d rollbacks: got %q, want %q", found, got, want)
		}
	}
}

func TestEachStepClaimsOnlyWhatItDoes(t *testing.T) {
	p := plan.Gossiping(3, 4)
	p.Groups = append(p.Groups, plan.Group{Name: "nodes-b", Role: cluster.RoleNode, Live: map[string]int{"gossip": 3}}, plan.Group{Name: "empty", Role: cluster.RoleNode})
	f := plan.File{Plan: plan.MustPlan(t, p)}
	for id, want := range map[plan.StepID]string{
		plan.StepCanary:           "2 nodes replaced",
		plan.StepRollWorkers:      "5 nodes replaced",
		plan.StepRollControlPlane: "   replace 3 control-plane nodes, one at a time\n  a control-plane node keeps using gossip until it is replaced\n",
		plan.StepScrub:            "   delete old launch template versions\n",
	} {
		step, err := f.FindStep(string(id))
		if got := explain.Step(f, step); err != nil || !strings.Contains(got, want) {
			t.Errorf("no %q in step %s (%v):\n%s", want, id, err, got)
		}
	}
}

// Steps are identified by their IDs, so a release may change their words.
func TestAPlanWithOtherWordsIsStillAccepted(t *testing.T) {
	now := plan.MustPlan(t, plan.Gossiping(3, 4))
	earlier := now
	earlier.Steps = nil
	for _, s := range now.Steps {
		s.Title, s.Why, s.Gates, s.After = "another title", "another reason", []string{"another check"}, "another state"
		earlier.Steps = append(earlier.Steps, s)
	}
	data, err := plan.NewFile(earlier, nil).YAML()
	if err != nil {
		t.Fatal(err)
	}
	f, err := plan.Read(t.Context(), "plan.yaml", data, "")
	if err == nil {
		err = f.Recheck(t.Context(), "plan.yaml")
	}
	if differences := plan.Diff(f.Plan, now); err != nil || len(differences) > 0 {
		t.Errorf("error %v, differences %q", err, differences)
	}
}

func TestAPlanWithoutWorkersSaysThatOneWouldGiveItARollback(t *testing.T) {
	p := plan.Gossiping(1, 0)
	p.Starts[0].State.RunningWorkers = 0
	f := plan.NewFile(plan.MustPlan(t, p), nil)
	if h := f.Headline(); h.NoRollback == 0 || !strings.Contains(f.Steps[h.NoRollback-1].Why, "if you start one worker first") {
		t.Errorf("%+v\n%+v", h, f.Steps)
	}
}
