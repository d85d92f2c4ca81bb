package workloads

import (
	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// The causes in the table of a migration's impact. A reason and its fix should fit one line of it together.
var (
	noImpact audit.Cause

	cannotRunTwice            = down("Its only pod stops before the next one starts.", "Add a replica.")
	hasStandbys               = down("Only one pod is ready, as with a leader.", "Make the others ready.")
	hasNoController           = down("Nothing creates this pod again.", "Give it a controller.")
	isGivenUp                 = down("--ignore-pod lets all its pods go at once.", "Do not ignore it.")
	needsOnlyControlPlaneNode = down("It needs the only control-plane node.", "Run three such nodes.")
	sharesManualNode          = down("Your own drain evicts all its pods.", "Add a PodDisruptionBudget.")
	lacksRoom                 = down("It may fit nowhere until its node is replaced.", "Add a worker.")
	fitsNowhereElse           = down("No node can run its next pod beside it.", "Add a node that can.")
	hasFullQuota              = down("Its ResourceQuota is full.", "Raise the quota by one pod.")
	lacksPermissions          = down("Muster may not start its next pod first.", "Grant the optional roles.")

	causeOfObstacle = map[podmove.Obstacle]audit.Cause{
		podmove.StrategyHasNoSurge: down("Its strategy allows no surge.", "Allow one, or add a replica."),
		podmove.ClaimIsExclusive:   down("Only one node can mount its volume.", "Use a ReadWriteMany volume."),
		podmove.HashIsSelected:     down("A selector needs its pod's template hash.", "Add a replica."),
		podmove.BudgetForbids:      down("Its PodDisruptionBudget forbids a surge.", "Let it allow one pod."),
	}

	runsTwice = audit.Cause{Effect: audit.RunsTwice, Reason: "Its next pod starts first.", Fix: "If that is unsafe, use Recreate."}
	// Whether a pod holds a lock shows only when its successor does not become ready.
	runsTwiceUnlessLocked = audit.Cause{
		Effect: audit.RunsTwice, Reason: "Its next pod starts first. If that waits for a lock, the workload is down.", Fix: "If two pods are unsafe, use Recreate.",
	}

	hasOnlyEmptyDir = audit.Cause{Effect: audit.LosesData, Reason: "Its only storage is an emptyDir.", Fix: "Use a PersistentVolumeClaim."}
)

func down(reason, fix string) audit.Cause {
	return audit.Cause{Effect: audit.GoesDown, Reason: reason, Fix: fix}
}
