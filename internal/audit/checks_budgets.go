package audit

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

const budgetBlocksToday = "MU728"

// AllowBlockedDrain is the annotation with which an operator declares that somebody will move the pods of a PodDisruptionBudget.
const AllowBlockedDrain = "muster.dev/allow-blocked-drain"

// Budget is a PodDisruptionBudget that would refuse, now, the eviction of a pod which a migration has to evict.
type Budget struct {
	Namespace, Name string
	// Setting is its minAvailable or maxUnavailable, with the value; empty if it has neither.
	Setting string
	// OnWorkers is false if all such pods run on the control plane.
	OnWorkers bool
	// SharedPod is a pod that the budget SharedWith covers too; empty if there is none.
	SharedPod, SharedWith string
	// Expected, Desired and Healthy are the counts of pods in its status. They are valid if Current is true.
	Expected, Desired, Healthy int
	Current                    bool
	// SyncError is why the disruption controller cannot compute the status; empty if it can.
	SyncError string
	// Manager is the custom resource that owns it or its pods; empty if there is none.
	Manager string
	// Allowed is true if it has the annotation [AllowBlockedDrain].
	Allowed bool
	// Surges is true if it requires all its pods, and each of them can get a successor before its eviction. WhyNoSurge is why that is not
	// so for the pods of a Deployment.
	Surges     bool
	WhyNoSurge string
}

func (b Budget) String() string { return b.Namespace + "/" + b.Name }

// describeBudget quotes a name that could be read as a part of the message: Kubernetes accepts nearly any text as that of a budget.
func describeBudget(name string) string {
	if shell.IsPlain(name) {
		return name
	}
	return strconv.Quote(name)
}

// permanentBlockReason says why the budget would refuse evictions even with every pod healthy; empty if it would not.
func (b Budget) permanentBlockReason() string {
	switch {
	case b.SyncError != "":
		return "Kubernetes cannot compute its status (" + b.SyncError + ")"
	case !b.Current:
		return ""
	case b.Setting == "":
		return "it has neither minAvailable nor maxUnavailable"
	case b.Expected == 0:
		return "it has " + b.Setting + ", which needs pods that a workload controller manages"
	case b.Desired >= b.Expected && !b.Surges:
		return fmt.Sprintf("with %s it requires %d of %d pods", b.Setting, b.Desired, b.Expected)
	}
	return ""
}

func checkDisruptionBudgets(in Input, r *Report) {
	var waiting, delegated []string
	for _, b := range in.Inspection.Run.Budgets {
		var f *Finding
		name := describeBudget(b.String())
		edit := in.Shell().Kubectl("-n %s edit %s", b.Namespace, "pdb/"+b.Name)
		switch why := b.permanentBlockReason(); {
		case b.SharedPod != "":
			f = r.addFinding("MU710", b.String(), "PodDisruptionBudgets %s and %s both cover pod %s, and Kubernetes evicts no pod that has more than one", name, describeBudget(b.SharedWith), b.SharedPod)
			f.Next = "delete one of them, or change its selector: " + edit.String()
		case why != "" && b.Allowed:
			delegated = append(delegated, name)
		case why != "" && b.Manager != "": // operators of databases and storage relax theirs once a node is cordoned
			delegated = append(delegated, name+" (managed by "+b.Manager+")")
		case b.Surges && b.Healthy >= b.Desired:
		case why != "":
			f = r.addFinding("MU710", b.String(), "PodDisruptionBudget %s never allows an eviction: %s", name, why)
			if b.WhyNoSurge != "" {
				f.Observed += ". The Deployment cannot start another pod first: " + b.WhyNoSurge
			}
			f.Next = fmt.Sprintf("add a replica, or relax the budget: %s. If you or a controller will move its pods during the drain: %s",
				edit, in.Shell().Kubectl("-n %s annotate %s %s=true", b.Namespace, "pdb/"+b.Name, AllowBlockedDrain))
		case b.Current:
			waiting = append(waiting, fmt.Sprintf("%s (%d of %d pods healthy)", name, b.Healthy, b.Expected))
		default:
			waiting = append(waiting, name)
		}
		if f != nil {
			f.Blocks = in.stageReplacing(b.OnWorkers)
		}
	}
	expectBlockedDrains(r, waiting, "until their pods are healthy")
	expectBlockedDrains(r, delegated, "until their pods are moved")

	if budgets := slices.Concat(waiting, delegated); len(budgets) > 0 {
		r.addFinding(budgetBlocksToday, in.Spec.Name, "PodDisruptionBudgets allow no eviction today: %s", humanize.FirstFew(budgets, ", "))
	}
}

// expectBlockedDrains notes in r that the PodDisruptionBudgets, if any, block drains; until is a clause "until ...".
func expectBlockedDrains(r *Report, budgets []string, until string) {
	if len(budgets) > 0 {
		r.addExpectation("Drains", "these PodDisruptionBudgets allow no eviction %s, and the run stops after --drain-timeout: %s", until, humanize.FirstFew(budgets, ", "))
	}
}
