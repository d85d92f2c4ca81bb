package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// Backup is the latest complete backup of an etcd cluster.
type Backup struct {
	Etcd     string        // the etcd cluster's name, such as main
	Store    string        // the URL of its backup store
	Interval time.Duration // between backups, according to the spec
	Found    bool
	Age      time.Duration // when it was looked up
}

// isRecent allows for a backup that failed once, and for an election of etcd-manager's leader.
func (b Backup) isRecent() bool { return b.Found && b.Age <= max(time.Hour, 2*b.Interval) }

// isDisposable reports whether the etcd cluster has only objects that expire anyway.
func (b Backup) isDisposable() bool { return b.Etcd == "events" || b.Etcd == "leases" }

func (b Backup) describeMissingOrOld() string {
	if !b.Found {
		return fmt.Sprintf("etcd cluster %s has no backup in %s", b.Etcd, b.Store)
	}
	return fmt.Sprintf("the latest backup of etcd cluster %s is %s old, although the backup interval is %s", b.Etcd, formatRoughDuration(b.Age), formatRoughDuration(b.Interval))
}

// DescribeBackups says how old the backups are from which the cluster could be restored, and whether all are recent. The text is
// empty if there is no such etcd cluster among them.
func DescribeBackups(backups []Backup) (text string, recent bool) {
	backups = slices.DeleteFunc(slices.Clone(backups), Backup.isDisposable)
	if len(backups) == 0 {
		return "", true
	}
	if problems := describeMissingOrOldBackups(backups); problems != "" {
		return problems, false
	}
	oldest := slices.MaxFunc(backups, func(a, b Backup) int { return cmp.Compare(a.Age, b.Age) })
	return fmt.Sprintf("the latest backup of etcd cluster %s is %s old", oldest.Etcd, formatRoughDuration(oldest.Age)), true
}

func describeMissingOrOldBackups(backups []Backup) string {
	var problems []string
	for _, b := range backups {
		if !b.isRecent() {
			problems = append(problems, b.describeMissingOrOld())
		}
	}
	return strings.Join(problems, "; ")
}

// checkEtcdBackups warns of missing or old backups. They are no blocker: etcd's data stays on its volumes, and the
// operator may have backups that Muster cannot see.
func checkEtcdBackups(in Input, r *Report) {
	backups := in.Inspection.Run.Backups
	text, recent := DescribeBackups(backups)
	switch {
	case !recent:
		r.warn("etcd backup", text+". Fix that before the control plane is replaced (MU712)")
	case text != "":
		r.addExpectation("etcd backup", "%s", text)
	}
	if problems := describeMissingOrOldBackups(backups); problems != "" {
		if f := r.addFinding("MU712", in.Spec.Name, "%s", problems); recent {
			f.Severity = Low
		}
	}
}

func formatRoughDuration(d time.Duration) string {
	if days := int(d.Hours() / 24); days > 1 {
		return humanize.Count(days, "day")
	}
	return humanize.Minutes(max(1, int(d.Minutes())))
}
