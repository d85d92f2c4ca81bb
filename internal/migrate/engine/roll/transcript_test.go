package roll_test

import (
	"errors"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/testing/transcript"
)

var (
	surge     = limit.Budget{Surge: 1}
	together  = limit.Budget{Surge: 1, Together: true}
	noSurge   = limit.Budget{Unavailable: 1}
	coreDNS   = roll.Failure{Subject: "system-cluster-critical pod kube-system/coredns-0", Reason: "is pending"}
	cniCrash  = "has a system-node-critical pod kube-system/cilium that is not ready (agent: CrashLoopBackOff)"
	errDenied = errors.New("elasticloadbalancing:DeregisterTargets is denied")
)

// untested is the problem of a node whose test has no result yet.
const untested = "has no pod that another node has reached"

// startingClusters are what the transcripts begin with. The control plane is i-01 to i-03, and the workers follow. Files named kops-* check what
// kops rolling-update does too; see the package's documentation.
var startingClusters = map[string]struct {
	budget limit.Budget
	sizes  []int
	setup  func(w *fakeCluster)
}{
	"kops-surge":                 {surge, []int{2}, nil},
	"kops-no-surge":              {noSurge, []int{2}, nil},
	"kops-surge-and-unavailable": {limit.Budget{Surge: 1, Unavailable: 1}, []int{4}, nil},
	"kops-control-plane":         {surge, []int{1}, (*fakeCluster).outdateControlPlane},
	"kops-warm-pool": {surge, []int{1}, func(w *fakeCluster) {
		m := w.newMachine(w.groups[3])
		m.Warm, m.Outdated = true, true
	}},
	"kops-cluster-critical-pod": {surge, []int{2}, func(w *fakeCluster) {
		w.failures, w.journal.FailedBefore = []roll.Failure{coreDNS}, map[string]bool{coreDNS.Subject: true}
	}},
	"kops-cluster-critical-pod-after-the-last": {surge, []int{1}, func(w *fakeCluster) {
		w.at(4*time.Minute, "CoreDNS finds no node", func() { w.failures = []roll.Failure{coreDNS} })
	}},
	"kops-cluster-critical-pod-during-the-surge": {surge, []int{1}, func(w *fakeCluster) {
		w.at(time.Minute, "CoreDNS finds no node", func() { w.failures = []roll.Failure{coreDNS} })
		w.at(8*time.Minute, "it runs again", func() { w.failures = nil })
	}},
	"kops-node-critical-pod": {surge, []int{2}, func(w *fakeCluster) { w.launch = func(m *machine) { m.problem = cniCrash } }},
	"kops-flapping-node": {surge, []int{1}, func(w *fakeCluster) {
		w.at(3*time.Minute+9*time.Second, "the new node's CNI pod crashes", func() { w.machine("i-05").problem = cniCrash })
		w.at(5*time.Minute+time.Second, "it recovers", func() { w.machine("i-05").problem = "" })
	}},
	"kops-node-not-ready": {surge, []int{2}, func(w *fakeCluster) { w.machine("i-05").problem = "is not Ready" }},
	"kops-recent-node-not-ready": {surge, []int{2}, func(w *fakeCluster) {
		w.machine("i-05").problem = "is not Ready"
		delete(w.journal.Original, "i-05")
	}},
	"kops-old-instance-not-joined": {surge, []int{2}, func(w *fakeCluster) { w.machine("i-05").nodeDeleted = true }},
	"kops-control-plane-not-ready": {surge, []int{2}, func(w *fakeCluster) { w.machine("i-02").problem = "is not Ready" }},
	"kops-group-too-small": {limit.Budget{Unavailable: 3}, []int{4}, func(w *fakeCluster) {
		w.groups[3].desired, w.groups[3].noCapacity = 5, true
	}},
	"kops-other-group-fails": {surge, []int{1, 1}, func(w *fakeCluster) {
		w.machine("i-05").problem, w.machine("i-05").Outdated = "is not Ready", false
	}},
	"kops-blocked-drain": {noSurge, []int{2}, func(w *fakeCluster) { w.machine("i-04").blocked = true }},
	"kops-deregistration-fails": {noSurge, []int{2}, func(w *fakeCluster) {
		w.hook = func(call string) error { return map[string]error{"deregister": errDenied}[call] }
	}},
	"kops-slow-boot": {surge, []int{1}, func(w *fakeCluster) {
		w.launch = func(m *machine) { m.joins = time.Now().Add(14 * time.Minute) }
	}},
	"kops-cordoned-nodes": {surge, []int{3}, func(w *fakeCluster) {
		w.machine("i-06").cordonedBy = "operator"
		w.at(5*time.Minute, "somebody cordons the canary", func() { w.machine("i-07").cordonedBy = "operator" })
	}},

	"never-registers": {surge, []int{2}, func(w *fakeCluster) { w.launch = func(m *machine) { m.joins = time.Time{} } }},
	"outdated-instance-never-registers": {surge, []int{1}, func(w *fakeCluster) {
		w.at(61*time.Second, "Cluster Autoscaler's instance arrives", func() {
			w.groups[3].desired++
			m := w.newMachine(w.groups[3])
			m.Outdated, m.joins = true, time.Time{}
		})
	}},
	"registers-during-cleanup": {surge, []int{1}, func(w *fakeCluster) {
		w.launch = func(m *machine) { m.joins = time.Time{} }
		w.hook = func(call string) error {
			if call == "attach" {
				w.machine("i-05").joins = time.Now()
			}
			return nil
		}
	}},
	"sliding-window":            {surge, []int{11}, func(w *fakeCluster) { w.orders.MaxAway = limit.Amount{N: 4} }},
	"groups-side-by-side":       {surge, []int{3, 3}, func(w *fakeCluster) { w.orders.MaxAway = limit.Amount{N: 50, Percent: true} }},
	"together":                  {together, []int{3, 2}, nil},
	"together-room":             {together, []int{5}, func(w *fakeCluster) { w.groups[3].room = 3 }},
	"together-refused":          {together, []int{6}, func(w *fakeCluster) { w.mostMachines = 11 }},
	"together-canaries-refused": {together, []int{2, 2}, func(w *fakeCluster) { w.mostMachines = 8 }},
	"together-pause": {together, []int{3}, func(w *fakeCluster) {
		w.at(5*time.Minute, "pause", func() { w.orders.Pause = true })
	}},
	"together-limit": {together, []int{3}, func(w *fakeCluster) { w.orders.MaxAway = limit.Amount{N: 1} }},
	"slow-node": {limit.Budget{Surge: 2}, []int{5}, func(w *fakeCluster) {
		w.launch = func(m *machine) {
			if m.ID == "i-10" {
				m.joins = time.Now().Add(14 * time.Minute)
			}
		}
	}},
	"settles-during-its-test": {surge, []int{2}, func(w *fakeCluster) {
		w.launch = func(m *machine) { m.problem = untested }
		w.at(3*time.Minute+31*time.Second, "i-06 passes its test", func() { w.machine("i-06").problem = "" })
		w.at(9*time.Minute+time.Second, "the CNI pod of i-07 crashes", func() { w.machine("i-07").problem = cniCrash })
		w.at(9*time.Minute+31*time.Second, "it recovers, and i-07 passes its test", func() { w.machine("i-07").problem = "" })
	}},
	"slow-observations": {surge, []int{2}, func(w *fakeCluster) { w.observeTime = 4 * time.Second }},
	"limit-changes": {surge, []int{6}, func(w *fakeCluster) {
		w.at(6*time.Minute+time.Second, "the limit becomes 3", func() { w.orders.MaxAway = limit.Amount{N: 3} })
	}},
	"pause": {surge, []int{2}, func(w *fakeCluster) {
		w.at(61*time.Second, "pause", func() { w.orders.Pause = true })
	}},
	"autoscaler": {surge, []int{3}, func(w *fakeCluster) {
		g := w.groups[3]
		w.at(61*time.Second, "Cluster Autoscaler removes i-05", func() { g.remove(w.machine("i-05")); g.desired-- })
		w.at(6*time.Minute+time.Second, "Cluster Autoscaler adds two nodes", func() { g.desired += 2 })
	}},
	"uncordoned-after-the-drain": {surge, []int{1}, func(w *fakeCluster) {
		w.at(4*time.Minute+14*time.Second, "somebody uncordons i-04", func() { w.machine("i-04").cordonedBy, w.machine("i-04").hasPods = "", true })
	}},
	"control-plane-node-dies-during-a-drain": {surge, []int{1}, func(w *fakeCluster) {
		w.outdateControlPlane()
		w.at(31*time.Second, "i-01 dies, and the cloud's answers have gaps for a minute", func() {
			w.machine("i-01").problem = "is not Ready"
			w.hook = func(call string) error {
				if call == "observe" && time.Since(w.began) < 91*time.Second {
					return errors.New("the observation is incomplete: instances")
				}
				return nil
			}
		})
	}},
	"control-plane-group-goes-last": {surge, []int{1}, func(w *fakeCluster) {
		w.outdateControlPlane()
		w.groups[2].goesLast = true
	}},
	"drain-during-deregistration": {surge, []int{1}, func(w *fakeCluster) {
		w.machine("i-03").Outdated, w.onlyAPITargets, w.deregistrationDelay = true, true, 92*time.Second
	}},
	"early-successors": {surge, []int{1}, (*fakeCluster).launchEarly},
	"early-successor-cannot-be-launched": {surge, []int{1}, func(w *fakeCluster) {
		w.launchEarly()
		w.groups[2].noCapacity = true
	}},
	"early-successor-exceeds-the-quota": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.groups[2].noCapacity, w.groups[2].launchFailure = true, "You have requested more vCPU capacity than your current vCPU limit of 32 allows"
		w.at(100*time.Second, "the quota has room once i-03 is gone", func() { w.groups[2].noCapacity = false })
	}},
	"early-successor-shares-a-zone": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.early.obstacle = "control-plane-b and control-plane-c have their etcd volumes in the same zone"
	}},
	"early-strict-check-fails": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.early.failsAfter = 20 * time.Second
	}},
	"early-strict-check-fails-late": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.early.failsAfter = 72 * time.Second
	}},
	"early-strict-check-is-left-by-a-kill": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.early.strictSince, w.early.failsAfter = w.began.Add(-time.Hour), 20*time.Second
	}},
	"early-successor-waits-for-a-long-drain": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.drainTime = 5 * time.Minute
	}},
	"early-successor-of-a-blocked-drain": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.machine("i-03").blocked = true
	}},
	"early-successor-dies": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.at(71*time.Second, "i-05 dies", func() { w.groups[2].remove(w.machine("i-05")) })
	}},
	"early-successor-has-a-rival": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.at(71*time.Second, "the group launches another instance", func() {
			w.groups[2].extra++
			w.fill(w.groups[2])
		})
	}},
	"early-old-node-dies": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.at(71*time.Second, "i-03 dies", func() { w.groups[2].remove(w.machine("i-03")) })
	}},
	"early-successor-after-an-interrupted-drain": {surge, []int{1}, func(w *fakeCluster) {
		launchOneEarly(w)
		w.interruptDrain("i-03")
		w.machine("i-03").problem = "is not a target of the load balancer"
	}},
	"kops-control-plane-deregistration-fails": {surge, []int{1}, func(w *fakeCluster) {
		w.machine("i-03").Outdated, w.onlyAPITargets = true, true
		w.hook = func(call string) error { return map[string]error{"deregister": errDenied}[call] }
	}},
	"rollback-of-a-broken-control-plane-node": {surge, []int{1}, func(w *fakeCluster) {
		clear(w.journal.Original)
		w.machine("i-03").Outdated, w.onlyAPITargets, w.deregistrationDelay = true, true, 32*time.Second
		w.machine("i-03").problem = "has no ready kube-apiserver pod"
	}},
	"resume-after-deregistration": {surge, []int{1}, func(w *fakeCluster) {
		m := w.machine("i-03")
		m.Outdated, m.outOfLB, m.problem = true, true, "is not a target of the load balancer"
		w.journal.Unfinished = []roll.Replacement{{Group: "control-plane-c", ID: m.ID}}
	}},
	"resume-the-drain-of-the-only-control-plane-node": {surge, []int{1}, func(w *fakeCluster) {
		w.groups = w.groups[2:]
		w.pinned = w.groups[0]
		w.interruptDrain("i-03")
	}},
	"resume-the-drain-of-a-worker": {noSurge, []int{1}, func(w *fakeCluster) {
		w.pinned = w.groups[3]
		w.interruptDrain("i-04")
	}},
	"resume-a-drain-beside-a-broken-node": {limit.Budget{Unavailable: 2}, []int{3}, func(w *fakeCluster) {
		w.interruptDrain("i-04")
		w.machine("i-05").problem = "is not Ready"
	}},
	"another-clusters-api": {surge, []int{2}, func(w *fakeCluster) { w.otherAPI = true }},
	"lock-lost": {surge, []int{2}, func(w *fakeCluster) {
		w.at(4*time.Minute, "somebody breaks the lock", func() { w.lockLost = true })
	}},
	"new-instances-are-outdated": {surge, []int{1}, func(w *fakeCluster) { w.launch = func(m *machine) { m.Outdated = true } }},
	"rollback-of-two-broken-workers": {noSurge, []int{2}, func(w *fakeCluster) {
		clear(w.journal.Original) // the migration has launched them
		w.machine("i-04").problem, w.machine("i-05").problem, w.failures = cniCrash, cniCrash, []roll.Failure{coreDNS}
		w.at(8*time.Minute+time.Second, "CoreDNS runs again", func() { w.failures = nil })
	}},
	"rollback-of-the-only-worker-that-is-broken": {surge, []int{1}, func(w *fakeCluster) {
		clear(w.journal.Original)
		w.machine("i-04").problem = cniCrash
	}},
	"rollback-while-a-daemonset-restarts": {noSurge, []int{2}, func(w *fakeCluster) {
		clear(w.journal.Original)
		w.machine("i-05").problem = "has a system-node-critical pod kube-system/ebs-csi-node that is pending"
		w.at(41*time.Second, "the pod runs again", func() { w.machine("i-05").problem = "" })
	}},
	"rollback-to-young-workers": {together, []int{2}, func(w *fakeCluster) {
		for _, id := range []string{"i-04", "i-05"} {
			old, migrated := w.machine(id), w.newMachine(w.groups[3])
			old.Outdated, old.Detached, old.Launched, old.problem = false, true, time.Now().Add(-time.Minute), untested
			migrated.Outdated, migrated.joins = true, time.Now()
		}
		w.at(11*time.Second, "both pass their test", func() { w.machine("i-04").problem, w.machine("i-05").problem = "", "" })
	}},
	"rollback-of-a-broken-canary": {surge, []int{2}, func(w *fakeCluster) {
		w.machine("i-04").Outdated, w.machine("i-04").Detached, w.machine("i-05").Outdated = false, true, false
		broken := w.newMachine(w.groups[3])
		broken.Outdated, broken.joins, broken.problem = true, time.Now(), cniCrash
		w.failures = []roll.Failure{coreDNS}
		w.at(3*time.Minute+time.Second, "CoreDNS has moved to a working node", func() { w.failures = nil })
	}},
}

// launchOneEarly leaves only i-03 to be replaced, by a successor that is launched early.
func launchOneEarly(w *fakeCluster) {
	w.launchEarly()
	w.machine("i-01").Outdated, w.machine("i-02").Outdated = false, false
}

func TestTranscripts(t *testing.T) {
	rolls := map[string]roll.Options{
		"canary": {Canary: true}, "workers": {}, "back": {Rollback: true},
		"control-plane": {ControlPlane: true}, "control-plane-back": {ControlPlane: true, Rollback: true},
	}
	transcript.Each(t, func(t *testing.T, trace transcript.Path) {
		begin := startingClusters[path.Base(t.Name())]
		synctest.Test(t, func(t *testing.T) {
			w := newFakeCluster(t, begin.budget, begin.sizes...)
			if begin.setup != nil {
				begin.setup(w)
			}
			trace.Play(t, map[string]transcript.Command{
				"roll":      func(which string) (string, error) { return w.run(rolls[which]), nil },
				"instances": func(string) (string, error) { return w.describe(), nil },
			})
		})
	})
}
