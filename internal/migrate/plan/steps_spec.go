package plan

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The steps that only edit the spec.

func (p *Problem) setDNSTypeNoneStep() Step {
	return Step{
		ID:            StepSetNone,
		Title:         "set spec.topology.dns.type to None",
		Why:           "changes only the spec, which has no effect until kOps applies it",
		Undo:          StepUnsetNone,
		Cost:          Cost{Risk: 1},
		preconditions: []condition{specUnchanged, acceptsNone},
		phases:        []transition{newPhase("the spec has DNS mode None", func(_ *Problem, s *State) { s.SpecDNSNone = true })},

		how:       p.editDNSType(p.shell(), cluster.DNSNone).Lines(),
		terraform: func(w Workspace) shell.Script { return p.setDNSTypeScript(w, cluster.DNSNone) },
	}
}

func (p *Problem) revertDNSTypeToPrivateStep() Step {
	return Step{
		ID:            StepUnsetNone,
		Title:         "set spec.topology.dns.type back to Private",
		Why:           "changes only the spec, which has no effect until kOps applies it",
		Undo:          StepSetNone,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{specUnchanged},
		phases:        []transition{newPhase("the spec no longer has DNS mode None", func(_ *Problem, s *State) { s.SpecDNSNone = false })},

		how:       p.editDNSType(p.shell(), cluster.DNSPrivate).Lines(),
		terraform: func(w Workspace) shell.Script { return p.setDNSTypeScript(w, cluster.DNSPrivate) },
	}
}

// editDNSType returns how the operator makes the edit of set-none or unset-none. The flag --set of kops edit appends to a list, and
// --unset empties it (v1.36.2:util/pkg/reflectutils/access.go).
func (p *Problem) editDNSType(t shell.Target, value cluster.DNSType) (script shell.Script) {
	edit := t.Kops("edit cluster").Add("--set spec.topology.dns.type=%s", value)
	switch {
	case !p.KeepsSysctl:
	case value == cluster.DNSNone:
		edit = edit.Add("--set spec.sysctlParameters=%s", kops.KeptSysctl)
	case p.OtherSysctls:
		script.Notes = []string{"Also remove " + kops.KeptSysctl + " from spec.sysctlParameters."}
	default:
		edit = edit.Add("--unset spec.sysctlParameters")
	}

	script.Commands = []shell.Line{edit}
	return script
}

func (p *Problem) addMusterAgentToSpecStep() Step {
	groups := "the workers' instance groups"
	how := shell.Script{
		Notes:    []string{"Give one --server for each floating IP. Without a load balancer, this also adds a boothook that gives nodeup the addresses."},
		Commands: []shell.Line{shell.Command("muster install --via kops %s --program URL --sha256 HASH --server ADDRESS", p.shell().Flags())},
	}.Lines()
	if p.ManagesFloatingIPs() {
		groups = "the instance groups" // the control plane's too, for its floating IPs
		how = []string{"state store: adds muster-agent (--agent-url) to every instance group, with the list of floating IPs for workers"}
	}
	return Step{
		ID:            StepAddAgent,
		Title:         "add muster-agent to " + groups,
		Why:           "muster-agent keeps the control plane's addresses in the hosts file of new workers",
		Undo:          StepRemoveAgent,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{specUnchanged, endpointsVerified, agentInstallable},
		phases:        []transition{newPhase("the instance groups' specs include muster-agent", func(_ *Problem, s *State) { s.SpecHasAgent = true })},

		how: how,
	}
}

func (p *Problem) removeMusterAgentFromSpecStep() Step {
	how := shell.Command("muster uninstall --via kops %s", p.shell().Flags()).String()
	if p.ManagesFloatingIPs() {
		how = "state store: removes muster-agent and the list of floating IPs from every instance group"
	}
	return Step{
		ID:            StepRemoveAgent,
		Title:         "remove muster-agent from the instance groups",
		Why:           "the previous launch templates do not have it; running nodes keep it until they are replaced",
		Undo:          StepAddAgent,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{specUnchanged},
		phases:        []transition{newPhase("the instance groups' specs no longer include muster-agent", func(_ *Problem, s *State) { s.SpecHasAgent = false })},

		how: []string{how},
	}
}

func (p *Problem) addEtcHostsBoothookStep() Step {
	return Step{
		ID:            StepPreserveHosts,
		Title:         "add a boothook that preserves /etc/hosts",
		Why:           "cloud-init can rewrite the file at boot, and a node without gossip would lose the API",
		Undo:          StepUnpreserveHosts,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{specUnchanged},
		phases:        []transition{newPhase("the spec of "+strings.Join(p.PreserveHosts, ", ")+" has the boothook", func(_ *Problem, s *State) { s.BoothookMissing = false })},

		how:       p.editBoothookCommand("add " + boothookEntry + ", which muster explain MU506 prints"),
		terraform: p.editBoothookForTerraform("Add " + boothookEntry + " to"),
		installs:  "a boothook",
	}
}

func (p *Problem) removeEtcHostsBoothookStep() Step {
	return Step{
		ID:            StepUnpreserveHosts,
		Title:         "remove the boothook that preserves /etc/hosts",
		Why:           "the original launch templates do not have it; running nodes keep theirs",
		Undo:          StepPreserveHosts,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{specUnchanged},
		phases: []transition{newPhase("the spec of "+strings.Join(p.PreserveHosts, ", ")+" no longer has the boothook",
			func(p *Problem, s *State) { s.BoothookMissing = p.restoreTarget().BoothookMissing })},

		how:       p.editBoothookCommand("remove " + boothookEntry),
		terraform: p.editBoothookForTerraform("Remove " + boothookEntry + " from"),
	}
}

const boothookEntry = "the entry " + cluster.HostsBoothook + " of spec.additionalUserData"

// editBoothookCommand tells the operator to make an edit in each instance group that needs the boothook.
func (p *Problem) editBoothookCommand(edit string) []string {
	return []string{fmt.Sprintf("for each GROUP of %s, %s: %s", strings.Join(p.PreserveHosts, " "), edit, p.shell().Kops("edit instancegroup GROUP"))}
}

// editBoothookForTerraform returns script lines that tell the operator to add or remove the /etc/hosts boothook.
func (p *Problem) editBoothookForTerraform(edit string) func(Workspace) shell.Script {
	return func(w Workspace) shell.Script {
		return shell.Script{
			Notes:    []string{edit + " " + strings.Join(p.PreserveHosts, " ") + ", with kops edit instancegroup or kops replace. This prints it:"},
			Commands: []shell.Line{specChangesCommand(w)},
		}
	}
}
