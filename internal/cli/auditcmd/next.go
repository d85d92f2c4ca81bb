package auditcmd

import (
	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
)

// nextCommands returns what to type next: the status of a run, an explanation of the first blocker, or else the migration.
func nextCommands(r audit.Report, o auditOptions) []string {
	switch blockers, open := r.Blockers(), r.UnacceptedFindings(audit.Info); {
	case r.Run != nil:
		return []string{"muster status " + o.Args()}
	case len(blockers) > 0:
		return []string{"muster explain " + blockers[0].ID}
	case r.ByHand && len(o.files) == 0:
		return []string{"muster plan cluster " + o.Args()}
	case r.NeedsMigration:
		return []string{o.migrationCommand(cluster.None)}
	case len(open) > 0:
		return []string{"muster explain " + open[0].ID}
	}
	return nil
}

// migrationCommand returns the first command of a migration of the same cluster to a DNS mode.
func (o auditOptions) migrationCommand(to cluster.DNSMode) string {
	if len(o.files) > 0 {
		return "muster plan " + console.FileArgs(o.files) + " --to " + string(to)
	}
	args := o.Args() + optionalFlag("--kubeconfig", o.kube.Kubeconfig) + optionalFlag("--context", o.kube.Context)
	if to != cluster.None {
		return "muster plan cluster " + args + " --to " + string(to) + " -o plan.yaml"
	}
	return "muster migrate " + args + optionalFlag("--accept", o.accept)
}

func optionalFlag(name, value string) string {
	if value == "" {
		return ""
	}
	return " " + name + " " + console.Quote(value)
}
