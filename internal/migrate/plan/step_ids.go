package plan

import (
	"cmp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// A StepID names a step. Plan files and journals store its text, and operators type it.
type StepID string

// The IDs of all steps.
const (
	StepMakeBalancer  StepID = "make-balancer"
	StepExpose        StepID = "expose"
	StepHoldAddresses StepID = "hold-addresses"
	StepServe         StepID = "serve"
	StepProve         StepID = "prove"

	StepRestoreClassic StepID = "restore-classic"
	StepDetachBalancer StepID = "detach-balancer"
	StepUnexpose       StepID = "unexpose"

	StepKeepDNSController    StepID = "keep-dns-controller"
	StepReleaseDNSController StepID = "release-dns-controller"

	StepPublish      StepID = "publish"
	StepWithdraw     StepID = "withdraw"
	StepAddPolicy    StepID = "add-policy"
	StepRemovePolicy StepID = "remove-policy"

	StepSetNone     StepID = "set-none"
	StepUnsetNone   StepID = "unset-none"
	StepAddAgent    StepID = "add-agent"
	StepRemoveAgent StepID = "remove-agent"

	StepPreserveHosts   StepID = "preserve-hosts"
	StepUnpreserveHosts StepID = "unpreserve-hosts"

	StepUpdateWorkers       StepID = "update-workers"
	StepUpdateWorkersHeld   StepID = "update-workers-held"
	StepCanary              StepID = "canary"
	StepRollWorkers         StepID = "roll-workers"
	StepUpdateControlPlane  StepID = "update-control-plane"
	StepRollControlPlane    StepID = "roll-control-plane"
	StepRestoreWorkers      StepID = "restore-workers"
	StepRestoreControlPlane StepID = "restore-control-plane"

	StepRemoveDNSController StepID = "remove-dns-controller"
	StepNarrow              StepID = "narrow"
	StepClosePorts          StepID = "close-ports"
	StepDropClassic         StepID = "drop-classic"
	StepScrub               StepID = "scrub"
)

// stepTraits is what is true of a step in every plan. Code outside a step's definition asks for a trait, and not for an ID.
type stepTraits struct {
	id     StepID
	usedIn planKinds
	// summary is a few words for the overview of a plan; empty for temporary changes and replacements.
	summary string

	updates  cluster.Role // the role whose launch templates it updates with the kOps that migrates
	restores cluster.Role // the role whose launch templates it restores with the previous kOps
	replaces cluster.Role // the role whose nodes it replaces
	edit     SpecEdit

	canary         bool // it replaces one node per instance group
	applies        bool // in a plan via Terraform it is a terraform apply
	skipsIAM       bool // its update leaves IAM policies as they are
	keepsTemplates bool // it neither changes a launch template nor runs a kops update that could
	needsAPI       bool // in a rollback it calls the cluster's API; so does every step that replaces nodes
	comesLast      bool // no step of a new plan follows it
	unobservable   bool // neither the spec nor the cloud records its effect

	leaves  string   // what it creates that a rollback leaves, unless [StepID.IsRemovedByRollback]
	deletes string   // what it deletes that a rollback needs
	confirm []string // what the operator should make sure of before approving it
}

// planKinds is a set of the kinds of plans.
type planKinds uint8

const (
	toHybrid planKinds = 1 << iota
	toNone
	inRollback // also a plan to gossip

	inMigration = toHybrid | toNone
	inAnyPlan   = inMigration | inRollback
)

// A SpecEdit is a step's change to the spec of the cluster or of its instance groups. The zero value is no change.
type SpecEdit struct {
	Part    SpecPart
	Reverts bool // it undoes the migration's change to that part
}

// A SpecPart is a part of the spec that a migration changes.
type SpecPart uint8

// The parts of the spec.
const (
	SpecLoadBalancer SpecPart = iota + 1
	SpecDNSMode
	SpecBoothook
	SpecAgent
	// SpecClassicAttachment is the entry of spec.externalLoadBalancers that keeps the Classic Load Balancer in service.
	SpecClassicAttachment
)

// stepTable has every step, in the order that a plan prefers where several orders are equally safe: a temporary change is made as
// late, and undone as early, as possible.
var stepTable = []stepTraits{
	{id: StepMakeBalancer, usedIn: inMigration, applies: true, summary: "wait for you to create a load balancer", edit: SpecEdit{Part: SpecLoadBalancer}, leaves: "the load balancer"},
	{id: StepHoldAddresses, usedIn: inMigration, summary: "reserve floating IPs", needsAPI: true, unobservable: true, leaves: "the floating IPs, and the IAM policy to assign them"},
	{id: StepServe, usedIn: inMigration, unobservable: true, leaves: "the service on the control plane that answers at the floating IPs"},
	{
		id: StepExpose, usedIn: inMigration, applies: true, summary: "open the load balancer to workers", keepsTemplates: true,
		leaves: "the listener and target group for port 3988, and the NLB's rule for workers",
	},
	{id: StepProve, usedIn: inMigration, summary: "test that workers reach the API without gossip", keepsTemplates: true, unobservable: true},

	{id: StepCanary, usedIn: inAnyPlan, replaces: cluster.RoleNode, canary: true},
	{id: StepRollWorkers, usedIn: inAnyPlan, replaces: cluster.RoleNode},

	{id: StepWithdraw, usedIn: inAnyPlan, needsAPI: true, unobservable: true},
	{id: StepRemovePolicy, usedIn: inAnyPlan, keepsTemplates: true, unobservable: true},
	{id: StepPublish, unobservable: true}, // only in stored plans
	{id: StepKeepDNSController, usedIn: toNone | inRollback, needsAPI: true, keepsTemplates: true},
	{id: StepAddPolicy, usedIn: inAnyPlan, keepsTemplates: true, unobservable: true},
	{id: StepSetNone, usedIn: toNone | inRollback, summary: "set DNS mode None", edit: SpecEdit{Part: SpecDNSMode}, keepsTemplates: true},
	{id: StepPreserveHosts, usedIn: inAnyPlan, summary: "add a boothook that keeps /etc/hosts", edit: SpecEdit{Part: SpecBoothook}, keepsTemplates: true},
	{id: StepAddAgent, usedIn: inAnyPlan, summary: "add muster-agent", edit: SpecEdit{Part: SpecAgent}, unobservable: true},
	{id: StepRemoveAgent, usedIn: inRollback, edit: SpecEdit{Part: SpecAgent, Reverts: true}, unobservable: true},
	{id: StepUnpreserveHosts, usedIn: inRollback, edit: SpecEdit{Part: SpecBoothook, Reverts: true}, keepsTemplates: true},
	{id: StepUnsetNone, usedIn: toHybrid | inRollback, edit: SpecEdit{Part: SpecDNSMode, Reverts: true}, keepsTemplates: true},
	{id: StepRestoreClassic, usedIn: inRollback, edit: SpecEdit{Part: SpecLoadBalancer, Reverts: true}, keepsTemplates: true},
	{id: StepReleaseDNSController, usedIn: inRollback, needsAPI: true, keepsTemplates: true},

	{id: StepRestoreWorkers, usedIn: inRollback, applies: true, restores: cluster.RoleNode},
	{id: StepUpdateWorkers, usedIn: inMigration, applies: true, summary: "with its add-ons and IAM policies", updates: cluster.RoleNode},
	{id: StepUpdateWorkersHeld, usedIn: inMigration, summary: "with its add-ons", updates: cluster.RoleNode, skipsIAM: true},
	{id: StepRestoreControlPlane, usedIn: inRollback, applies: true, restores: cluster.RoleControlPlane},
	{id: StepUpdateControlPlane, usedIn: inMigration, applies: true, updates: cluster.RoleControlPlane},
	{id: StepRollControlPlane, usedIn: inAnyPlan, replaces: cluster.RoleControlPlane},

	{id: StepRemoveDNSController, usedIn: toNone, applies: true, summary: "remove dns-controller", keepsTemplates: true},
	{id: StepNarrow, usedIn: inMigration, applies: true, summary: "remove IAM permissions", confirm: []string{"no workload relies on the IAM permissions that this step removes"}},
	{id: StepClosePorts, usedIn: toNone, summary: "close the gossip ports", keepsTemplates: true},
	{id: StepDetachBalancer, usedIn: inRollback, keepsTemplates: true},
	{id: StepUnexpose, keepsTemplates: true}, // see [Plan.cleanupSteps]
	{id: StepScrub, usedIn: toNone, summary: "delete old launch template versions", deletes: "the old launch template versions",
		confirm: []string{"every client of the API works, including CI", "nothing outside kOps uses an old launch template version"}},
	{
		id: StepDropClassic, usedIn: inMigration, applies: true, summary: "delete " + classicLoadBalancer, keepsTemplates: true, comesLast: true,
		edit: SpecEdit{Part: SpecClassicAttachment, Reverts: true}, deletes: classicLoadBalancer,
		confirm: []string{"no kubeconfig, pipeline or DNS record still points at the Classic Load Balancer"},
	},
}

const classicLoadBalancer = "the Classic Load Balancer"

// StepIDs returns the ID of every step.
func StepIDs() []StepID {
	return lists.Map(stepTable, func(t stepTraits) StepID { return t.id })
}

// IDs returns the IDs of steps.
func IDs(steps []Planned) (ids []StepID) {
	for _, s := range steps {
		ids = append(ids, s.ID)
	}
	return ids
}

// JoinIDs lists IDs, separated by commas.
func JoinIDs(ids []StepID) string { return strings.Join(lists.Strings(ids), ", ") }

// stepRanks maps each step to its position in stepTable.
var stepRanks = func() map[StepID]int {
	ranks := map[StepID]int{}
	for i, t := range stepTable {
		ranks[t.id] = i
	}
	return ranks
}()

// traits returns the step's row of stepTable. An unknown step has no traits.
func (id StepID) traits() stepTraits {
	if i, ok := stepRanks[id]; ok {
		return stepTable[i]
	}
	return stepTraits{}
}

// Summary returns a few words on what a step does, for the overview of a plan; empty if that does not mention it.
func (p Problem) Summary(id StepID) string {
	t := id.traits()
	switch {
	case p.Upgrade && id == StepProve:
		return "test that workers reach the API's load balancer"
	case p.Upgrade && t.updates == cluster.RoleControlPlane:
		return "update to kOps " + p.MigratingKops() + ", with its add-ons and IAM policies"
	case p.Upgrade && t.updates == cluster.RoleNode:
		return "update the workers' launch templates"
	case t.updates == cluster.RoleNode:
		return "update to kOps " + p.MigratingKops() + ", " + t.summary
	case id.CreatesLoadBalancer() && p.ReplacesClassic():
		return "create an NLB beside " + classicLoadBalancer
	case id == StepSetNone && p.KeepsSysctl:
		return t.summary + "; keep " + kops.InotifyWatches
	}
	return t.summary
}

// Updates returns the role whose launch templates the step updates with the kOps that migrates, or "".
func (id StepID) Updates() cluster.Role { return id.traits().updates }

// Restores returns the role whose launch templates the step restores with the previous kOps, or "".
func (id StepID) Restores() cluster.Role { return id.traits().restores }

// ChangesTemplates returns the role whose launch templates the step updates or restores, or "".
func (id StepID) ChangesTemplates() cluster.Role { return cmp.Or(id.Updates(), id.Restores()) }

// Replaces returns the role whose nodes the step replaces, or "".
func (id StepID) Replaces() cluster.Role { return id.traits().replaces }

// NeedsAPI reports whether a step of a rollback cannot be done while the cluster's API is down.
func (id StepID) NeedsAPI() bool { return id.traits().needsAPI || id.Replaces() != "" }

// IsCanary reports whether the step replaces only one worker per instance group.
func (id StepID) IsCanary() bool { return id.traits().canary }

// ReplacesAll reports whether the step replaces every outdated node of a role.
func (id StepID) ReplacesAll(role cluster.Role) bool { return id.Replaces() == role && !id.IsCanary() }

// Applies reports whether the step is a terraform apply, in a plan via Terraform.
func (id StepID) Applies() bool { return id.traits().applies }

// SkipsIAM reports whether the step is an update that leaves IAM policies as they are.
func (id StepID) SkipsIAM() bool { return id.traits().skipsIAM }

// SpecEdit returns the step's change to the spec.
func (id StepID) SpecEdit() SpecEdit { return id.traits().edit }

// EditsSpec reports whether the step changes the spec of the cluster or of an instance group.
func (id StepID) EditsSpec() bool { return id.SpecEdit() != SpecEdit{} }

// CreatesLoadBalancer reports whether the step creates the API's load balancer, which the previous kOps does.
func (id StepID) CreatesLoadBalancer() bool { return id.SpecEdit() == SpecEdit{Part: SpecLoadBalancer} }

// DeletesLoadBalancer reports whether the step deletes the Classic Load Balancer.
func (id StepID) DeletesLoadBalancer() bool { return id == StepDropClassic }

// DetachesLoadBalancer reports whether the step takes the NLB that a migration has created out of service.
func (id StepID) DetachesLoadBalancer() bool { return id == StepDetachBalancer }

// Exposes reports whether the step adds kops-controller's port to the load balancer.
func (id StepID) Exposes() bool { return id == StepExpose }

// DeletesForGood reports whether the step deletes something that a rollback needs.
func (id StepID) DeletesForGood() bool { return id.traits().deletes != "" }

// ToConfirm returns what the operator should make sure of before approving the step.
func (id StepID) ToConfirm() []string { return id.traits().confirm }

// IsEndedBy reports whether the step id ends the effect of the temporary step s.
func (s Planned) IsEndedBy(id StepID) bool {
	return id == s.Undo || s.ID == StepKeepDNSController && id == StepRemoveDNSController
}
