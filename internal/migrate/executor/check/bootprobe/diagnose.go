package bootprobe

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// maxConsoles is how many instances of a group a diagnosis quotes.
const maxConsoles = 2

// Diagnose describes why the new instances of a role have not registered; empty if all have, or if that is not known.
func Diagnose(ctx context.Context, env *step.Env, role cluster.Role) string {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	w, err := env.Observe(ctx)
	if err != nil {
		return ""
	}
	nodes, err := env.ListNodes(ctx)
	if err != nil {
		return ""
	}
	var b strings.Builder
	for _, g := range w.GroupsOf(role) {
		var unregistered []string
		for _, i := range g.Living() {
			if !env.IsOutdated(g, i) && nodes.ForInstance(i) == nil {
				unregistered = append(unregistered, i.ID)
			}
		}
		if len(unregistered) > 0 {
			b.WriteString(diagnoseGroup(ctx, env, w, g, unregistered[:min(len(unregistered), maxConsoles)]))
		}
	}
	return b.String()
}

// diagnoseGroup returns the first unmet requirement for a new node to join, the group's boot configuration, and the end
// of the instances' console output.
func diagnoseGroup(ctx context.Context, env *step.Env, w step.Snapshot, g cloud.Group, ids []string) string {
	var b strings.Builder
	in := w.AuditBoot(ctx)
	in.Now = time.Now()
	for _, judged := range audit.Run(in, nil).Groups {
		if judged.Name != g.Name {
			continue
		}
		fmt.Fprintf(&b, "audit of a new node of %s: %s", g.Name, judged.Joinable)
		if judged.BrokenLink != "" {
			fmt.Fprintf(&b, "; first requirement that is not met: %s: %s", judged.BrokenLink, judged.Link(judged.BrokenLink).Detail)
		}
		b.WriteByte('\n')
	}
	switch boot := g.Template.Boot; {
	case boot == nil:
	case g.Role == cluster.RoleControlPlane: // in every DNS mode
		fmt.Fprintf(&b, "boot configuration: state store %s, configuration hash %s\n", boot.ConfigBase, boot.ConfigHash)
	default:
		fmt.Fprintf(&b, "boot configuration: finds the API by %s, configuration servers %v, API server addresses %v, configuration hash %s\n",
			bootconfig.Path(boot), boot.Servers, boot.APIServerIPs, boot.ConfigHash)
	}
	if !env.OnAWS() {
		return b.String() + "for nodeup's log, log in to " + strings.Join(ids, " or ") + " and run: journalctl -u kops-configuration\n"
	}
	for _, id := range ids {
		text, err := env.Machines.Console(ctx, id)
		switch {
		case err != nil:
			fmt.Fprintf(&b, "console of %s: %v\n", id, err)
		case text == "":
			fmt.Fprintf(&b, "console of %s: no output yet\n", id)
		default:
			fmt.Fprintf(&b, "console of %s:\n", id)
			kopsbin.LogLines(text, func(line string) { b.WriteString("  " + line + "\n") })
		}
	}
	return b.String()
}
