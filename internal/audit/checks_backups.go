package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Backup is the latest complete backup of an etcd cluster.
type Backup struct {
	Etcd     string        // the etcd cluster's name, such as main
	Store    string        // the URL of its backup store
	Interval time.Duration // between backups, according to the spec
	Found    bool
	Age      time.Duration // when it was looked up
	// Obstacles keep etcd-manager from restoring any backup.
	Obstacles []kops.RestoreObstacle
	// Unread means that the backups could not be listed, so that only Obstacles is known.
	Unread bool
}

// IsRecent allows for a backup that failed once, and for an election of etcd-manager's leader.
func (b Backup) IsRecent() bool { return b.Found && b.Age <= max(time.Hour, 2*b.Interval) }

// isDisposable reports whether the etcd cluster has only objects that expire anyway.
func (b Backup) isDisposable() bool { return b.Etcd == "events" || b.Etcd == "leases" }

// describeMissingOrOld returns "" unless the etcd cluster is known to lack a recent backup.
func (b Backup) describeMissingOrOld() string {
	switch {
	case b.Unread || b.IsRecent():
		return ""
	case !b.Found:
		return fmt.Sprintf("etcd cluster %s has no backup in %s", b.Etcd, b.Store)
	}
	return fmt.Sprintf("the latest backup of etcd cluster %s is %s old, although the backup interval is %s", b.Etcd, formatRoughDuration(b.Age), formatRoughDuration(b.Interval))
}

// DescribeBackups says how old the backups are from which the cluster could be restored, and whether all are recent and can
// be restored. The text is empty if there is no such etcd cluster among them.
func DescribeBackups(backups []Backup) (text string, usable bool) {
	backups = slices.DeleteFunc(slices.Clone(backups), Backup.isDisposable)
	if len(backups) == 0 {
		return "", true
	}
	if problems := describeUnusableBackups(backups); problems != "" {
		return problems, false
	}
	oldest := slices.MaxFunc(backups, func(a, b Backup) int { return cmp.Compare(a.Age, b.Age) })
	return fmt.Sprintf("the latest backup of etcd cluster %s is %s old", oldest.Etcd, formatRoughDuration(oldest.Age)), true
}

// describeUnusableBackups names each missing or old backup, and each obstacle to a restore once.
func describeUnusableBackups(backups []Backup) string {
	problems := slices.DeleteFunc(lists.Map(backups, Backup.describeMissingOrOld), func(problem string) bool { return problem == "" })
	for _, obstacle := range restoreObstacles(backups) {
		var affected []string
		for _, b := range backups {
			if slices.Contains(b.Obstacles, obstacle) {
				affected = append(affected, b.Etcd)
			}
		}
		problems = append(problems, fmt.Sprintf("no backup of etcd cluster %s can be restored: %s", strings.Join(affected, " or "), obstacle.Cause))
	}
	return strings.Join(problems, "; ")
}

func restoreObstacles(backups []Backup) (distinct []kops.RestoreObstacle) {
	for _, b := range backups {
		for _, obstacle := range b.Obstacles {
			if !slices.Contains(distinct, obstacle) {
				distinct = append(distinct, obstacle)
			}
		}
	}
	return distinct
}

// checkEtcdBackups warns of backups that are missing, old or cannot be restored. They are no blocker: etcd's data stays on its
// volumes, and the operator may have backups that Muster cannot see.
func checkEtcdBackups(in Input, r *Report) {
	backups := in.Inspection.Run.Backups
	text, usable := DescribeBackups(backups)
	switch {
	case !usable:
		r.warn("etcd backup", text+". Fix that before the control plane is replaced (MU712)")
	case text != "":
		r.addExpectation("etcd backup", "%s", text)
	}
	problems := describeUnusableBackups(backups)
	if problems == "" {
		return
	}
	f := r.addFinding("MU712", in.Spec.Name, "%s", problems)
	if usable {
		f.Severity = Low
	}
	f.Next = howToGetBackups(in, backups)
}

func howToGetBackups(in Input, backups []Backup) string {
	fixes := lists.Map(restoreObstacles(backups), func(o kops.RestoreObstacle) string { return o.Fix })
	if slices.ContainsFunc(backups, func(b Backup) bool { return b.describeMissingOrOld() != "" }) {
		fixes = append(fixes, fmt.Sprintf("find out why etcd-manager takes none, fix that, and wait for the next: %s", in.Shell().Kubectl("-n kube-system logs -l k8s-app=etcd-manager-main --tail=200")))
	}
	return strings.Join(fixes, "; ")
}

// MissingBackup says why the cluster is not known to have recent backups that can be restored, and how to get them. Both are empty
// if it has. unread are the backup stores that could not be listed.
func MissingBackup(in Input, backups []Backup, unread []cloud.Gap) (why, fix string) {
	backups = slices.DeleteFunc(slices.Clone(backups), Backup.isDisposable)
	if why := describeUnusableBackups(backups); why != "" {
		return why, howToGetBackups(in, backups)
	}
	if gap, found := lists.Find(unread, func(g cloud.Gap) bool { return !Backup{Etcd: g.Subject}.isDisposable() }); found {
		return fmt.Sprintf("the backups of etcd cluster %s could not be read: %s", gap.Subject, gap.Why), "check yourself that there is a recent one"
	}
	return "", ""
}

func formatRoughDuration(d time.Duration) string {
	if days := int(d.Hours() / 24); days > 1 {
		return humanize.Count(days, "day")
	}
	return humanize.Minutes(max(1, int(d.Minutes())))
}
