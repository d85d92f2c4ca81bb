package auditcmd

import (
	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

// nextCommands returns what to type next: the status of a run, an explanation of the first blocker, or else the migration.
func nextCommands(r audit.Report, o auditOptions) []shell.Line {
	switch blockers, open := r.Blockers(), r.UnacceptedFindings(audit.Info); {
	case r.Run != nil:
		return []shell.Line{o.Shell().Muster("status")}
	case len(blockers) > 0:
		return []shell.Line{findings.ExplainCommand(blockers[0])}
	case r.ByHand && len(o.files) == 0:
		return []shell.Line{o.Shell().Muster("plan cluster")}
	case r.NeedsMigration:
		return []shell.Line{o.migrationCommand(cluster.None)}
	case len(open) > 0:
		return []shell.Line{findings.ExplainCommand(open[0])}
	}
	return nil
}

// migrationCommand returns the first command of a migration of the same cluster to a DNS mode.
func (o auditOptions) migrationCommand(to cluster.DNSMode) shell.Line {
	if len(o.files) > 0 {
		return shell.Command("muster plan %s --to %s", console.FileArgs(o.files), string(to))
	}
	args := o.Shell().Args().Flag("--kubeconfig", o.kube.Kubeconfig).Flag("--context", o.kube.Context)
	if to != cluster.None {
		return shell.Command("muster plan cluster %s --to %s -o plan.yaml", args, string(to))
	}
	for _, file := range o.accept {
		args = args.Flag("--accept", file)
	}
	return shell.Command("muster migrate %s", args)
}
