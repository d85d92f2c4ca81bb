package migratecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// describeTimes returns the sentences with what a window must allow for beside a plan's estimate, from a step on: the wait for a backup,
// and the rollback after each stage. It is empty if there is neither.
func describeTimes(f plan.File, from int) string {
	var sentences, rollbacks []string

	steps := f.StepsToRun()
	if slices.ContainsFunc(steps, func(s plan.Planned) bool { return s.Number >= from && f.Problem.AwaitsBackup(s) }) {
		sentences = append(sentences, "Allow up to "+humanize.Duration(plan.BackupWait)+" more for a backup of etcd.")
	}

	for _, s := range stagesOf(steps) {
		last := s.steps[len(s.steps)-1].Number
		if minutes := runstate.RollbackMinutesAfter(f, last); last >= from && minutes > 0 {
			rollbacks = append(rollbacks, fmt.Sprintf("%s after %s", humanize.Minutes(minutes), s.name))
		}
	}
	if len(rollbacks) > 0 {
		sentences = append(sentences, "A rollback takes about "+strings.Join(rollbacks, ", ")+".")
	}

	return strings.Join(sentences, " ")
}
