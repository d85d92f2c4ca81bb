package plan

import "github.com/muster-dev/muster/internal/cluster"

// suspendedBlockers names the instance groups that would not replace an instance, in a cluster whose launch templates are all
// migrated already. Before that they are a blocker of the audit, MU713. An empty group has nothing to replace.
func (w *observer) suspendedBlockers() (all []string) {
	if s := w.state; !s.SpecDNSNone || !s.ControlPlaneTemplateNoGossip || (s.RunningWorkers | s.WorkerTemplates).Has(Gossip) || w.p.isGoal(s) {
		return nil
	}
	for _, g := range w.o.Groups {
		if err := g.CheckReplaces(); err != nil && roleOf(w.spec, g) != cluster.RoleBastion && g.Desired+len(g.Living()) > 0 {
			all = append(all, err.Error())
		}
	}
	return all
}
