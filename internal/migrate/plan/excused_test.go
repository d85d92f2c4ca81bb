package plan

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// Nobody could see whether something is broken. If it is not, the plan must not break it.
func TestWhatMayBeBrokenExcusesNothingWhereItIsNot(t *testing.T) {
	for name, breakIt := range map[string]func(*State){
		"dns-controller may be gone": func(s *State) { s.DNSControllerDeployed = false },
		"the role may be narrow":     func(s *State) { s.WorkersCanListInstances = false },
	} {
		t.Run(name, func(t *testing.T) {
			whole, either := gossiping(3, 6), gossiping(3, 6)
			either.Starts = append(either.Starts, gossiping(3, 6).starting(breakIt).Starts...)
			order := IDs(mustPlan(t, either).Steps)
			if found := mustCheck(t, whole, whole.stepsOf(t, order)); len(found) > 0 {
				t.Errorf("%v breaks a cluster that was whole: %q", order, found[0].Trace)
			}
		})
	}
}

func TestPlanWithUnsafeOrderIsRefused(t *testing.T) {
	f := File{Plan: mustPlan(t, gossiping(3, 6))}
	if err := f.Recheck(t.Context(), "plan.yaml"); err != nil {
		t.Fatal(err)
	}
	f.Steps = slices.DeleteFunc(f.Steps, func(s Planned) bool { return s.ID == "add-policy" })
	var refused *FileError
	if err := f.Recheck(t.Context(), "plan.yaml"); !errors.As(err, &refused) || !strings.Contains(refused.What, "at step 5, ") || !strings.Contains(refused.Next, "muster plan") {
		t.Errorf("got %v; want the step, the reason, and how to get another plan", err)
	}
}

// The load balancer asks for /healthz, which only a kops-controller of 1.36 or later has.
func TestFailedHealthCheckCountsOnlyWhereItIsMeaningful(t *testing.T) {
	for version, broken := range map[string]bool{"1.35.2": false, "1.36.2": true} {
		o, stored := lyraSeen()
		o.Groups[0].Template.Boot = &cloud.BootConfig{ConfigBase: bootGossip.ConfigBase, KopsVersion: version}
		o.Groups[1].Template.Boot = bootAddresses
		o.LoadBalancers[0].Listeners = append(o.LoadBalancers[0].Listeners,
			cloud.Listener{Port: kops.ControllerPort, Check: "HTTPS /healthz", Targets: []cloud.Target{{ID: "m1", Health: cloud.TargetUnhealthy}}})
		p, err := FromObservation(lyraSpec(t), kops.Release136, stored, o, Options{})
		if err != nil {
			t.Fatal(err)
		}
		text := NewFile(mustPlan(t, &p), nil).Text()
		unknown := strings.Contains(text, "\nRISKS\n- if port 3988 does not answer through api (which Muster could not read), a worker with DNS mode hybrid cannot join")
		if strings.Contains(text, "\nALREADY BROKEN\n") != broken || unknown == broken {
			t.Errorf("kOps %s: want broken %t, and unknown otherwise:\n%s", version, broken, text)
		}
	}
}
