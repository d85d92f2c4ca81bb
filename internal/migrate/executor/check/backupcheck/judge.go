package backupcheck

import (
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

const (
	// grace is how late a backup may be. It allows for an election, the upload of a large database, and clocks that differ.
	grace = 5 * time.Minute
	// longestWait covers etcd-manager's default interval. A backup that is due later is not waited for.
	longestWait = 20 * time.Minute
	// longestReplacement tells the nodes that a run has launched from one that it had no reason to replace.
	longestReplacement = 24 * time.Hour
)

// A replacement has the times of a control plane's replacement.
type replacement struct {
	// began is about when the first node was replaced.
	began time.Time
	// firstLaunch is that of the oldest node; zero if the cloud does not tell.
	firstLaunch time.Time
	// ended is when the last old node was gone; zero if that is unknown.
	ended time.Time
}

// newReplacement derives the times from the launches of today's nodes, and from the run's last termination. Any of them may be zero. A
// successor is launched before the termination if there is only one node, and otherwise after it.
func newReplacement(launches []time.Time, lastTermination, now time.Time) replacement {
	r := replacement{began: now, ended: lastTermination}
	if len(launches) > 0 {
		r.firstLaunch = slices.MinFunc(launches, time.Time.Compare)
		r.ended = later(r.ended, slices.MaxFunc(launches, time.Time.Compare))
	}

	for _, t := range append(slices.Clone(launches), lastTermination) {
		if !t.IsZero() && t.Before(r.began) && r.ended.Sub(t) < longestReplacement {
			r.began = t
		}
	}
	return r
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// isExpected reports whether an etcd cluster had a recent backup when the replacement began, or may have had one.
func (r replacement) isExpected(b observe.LatestBackup) bool {
	if b.Err != nil {
		return !b.IsOutOfReach()
	}
	return audit.Backup{Found: !b.Taken.IsZero(), Age: r.began.Sub(b.Taken), Interval: b.Interval}.IsRecent()
}

// A state says whether a run has to wait for an etcd cluster.
type state int

const (
	settled state = iota
	awaited
	overdue
)

// A verdict is the state of one etcd cluster. Its text is empty if the cluster had no backups.
type verdict struct {
	etcd  string
	state state
	text  string
}

// judge returns the verdict on an etcd cluster, in a wait that began at waitBegan.
func (r replacement) judge(b observe.LatestBackup, waitBegan, now time.Time) verdict {
	say := func(s state, format string, args ...any) verdict {
		return verdict{b.Etcd, s, fmt.Sprintf(format, args...)}
	}

	due := waitBegan
	if mayBeOfThisLeader := !b.Taken.Before(r.firstLaunch); mayBeOfThisLeader {
		due = later(due, b.Taken.Add(b.Interval))
	}

	lacking := awaited
	if now.After(due.Add(grace)) {
		lacking = overdue
	}

	switch {
	case b.IsOutOfReach():
		return say(settled, "not checked: whether etcd cluster %s has a new backup: %s", b.Etcd, humanize.Line(b.Err.Error()))
	case b.Err != nil:
		return say(lacking, "the backups of etcd cluster %s could not be read: %s", b.Etcd, humanize.Line(b.Err.Error()))
	case !r.isExpected(b):
		return verdict{etcd: b.Etcd}
	case !b.Taken.Before(r.ended):
		return say(settled, "the new control plane has backed up etcd cluster %s", b.Etcd)
	case due.Sub(waitBegan) > longestWait:
		return say(settled, "not checked: whether etcd cluster %s gets a new backup in %s, because the next is not due before %s", b.Etcd, b.Store, formatTime(due))
	case lacking == overdue:
		return say(overdue, "the new control plane takes no backups of etcd cluster %s: the latest in %s is of %s", b.Etcd, b.Store, formatTime(b.Taken))
	}

	minutesLeft := int(due.Sub(now).Round(time.Minute).Minutes())
	if minutesLeft < 1 {
		return say(awaited, "etcd cluster %s has no backup from the new control plane yet; one is due now", b.Etcd)
	}
	return say(awaited, "etcd cluster %s has no backup from the new control plane yet; one is due in %s", b.Etcd, humanize.Minutes(minutesLeft))
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
