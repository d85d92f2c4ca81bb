package terraform

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Result is the verdict on a saved plan. It may be applied if there are no problems.
type Result struct {
	Step     plan.StepID      `json:"step"`
	Changes  []ResourceChange `json:"changes"`
	Problems []Problem        `json:"problems"`
}

// ResourceChange is a change that a saved plan makes.
type ResourceChange struct {
	Address string `json:"address"`
	Action  string `json:"action"`
}

// Err returns the problems in one line; nil if there are none.
func (r Result) Err() error { return summarizeProblems(r.Problems) }

// Check verifies that a saved plan was made from the directory, and applies all of a step and nothing else. The error
// means that the directory cannot be read.
func (d *Dir) Check(p *SavedPlan, s Step) (Result, error) {
	if !s.ID.Applies() {
		return Result{}, fmt.Errorf("step %s applies no Terraform", s.ID)
	}
	problems, err := d.findProblems(s)
	if err != nil {
		return Result{}, err
	}
	c, err := d.newChecker(s)
	if err != nil {
		return Result{}, err
	}
	c.Problems = append(c.Problems, problems...)
	if p.Errored {
		c.addProblemOnce(problemf(Errored, "", "terraform plan failed, so the saved plan is incomplete"))
	}
	for _, change := range p.ResourceChanges {
		if change.Mode == "managed" {
			c.checkChange(change)
		}
	}
	c.findMissing()
	return c.Result, nil
}

// A checker checks one saved plan.
type checker struct {
	Result
	dir       *Dir
	step      Step
	stages    stages
	byAddress map[string]*resource // without the module
	selected  []*resource
	allowed   map[*resource]bool // what the step may change
	covered   map[*resource]bool // what the saved plan includes
}

// newChecker returns a checker of saved Terraform plans, which knows the resources that step s is allowed to change.
func (d *Dir) newChecker(s Step) (*checker, error) {
	st, err := d.assignStages()
	if err != nil {
		return nil, err
	}
	c := &checker{
		Step: s.ID, Changes: []ResourceChange{}, Problems: []Problem{},
		dir: d, step: s, stages: st, selected: d.selectResources(s, st),
		byAddress: map[string]*resource{}, allowed: map[*resource]bool{}, covered: map[*resource]bool{},
	}
	for _, r := range d.resources {
		c.byAddress[r.address] = r
	}
	for _, r := range c.selected {
		c.allowed[r] = true
	}
	if s.restoresPreMigrationTemplates() { // the old files have other values for what later steps have changed
		maps.Copy(c.allowed, withDependencies(c.selected))
	}
	return c, nil
}

func (c *checker) addProblemOnce(p Problem) {
	if !slices.Contains(c.Problems, p) {
		c.Problems = append(c.Problems, p)
	}
}

func (c *checker) checkChange(change plannedChange) {
	var r *resource
	if change.ModuleAddress == c.step.Module {
		r = c.byAddress[change.Type+"."+change.Name]
	}
	if r != nil {
		c.covered[r] = true
		c.compareContents(r, change)
	}
	action := change.action()
	if action == "" {
		return
	}
	c.Changes = append(c.Changes, ResourceChange{change.Address, action})
	if code, why := c.rejectionReason(r, change, action); code != "" && !slices.Contains(c.step.Allow, change.Address) {
		c.Problems = append(c.Problems, Problem{code, change.Address, why})
	}
}

// rejectionReason returns why a change is not allowed; an empty code if it is. r is nil if the files do not have the
// resource.
func (c *checker) rejectionReason(r *resource, change plannedChange, action string) (Code, string) {
	switch {
	case action == Delete && r == nil && c.isExpectedDeletion(change):
		return "", ""
	case action == Delete && r == nil && c.isRenamed(change):
		return Destroys, "would be destroyed, which deletes an object that kOps now manages under another address; remove it from the state with terraform state rm"
	case action == Delete:
		return Destroys, "would be destroyed"
	case r == nil:
		return Foreign, "is not in the files that kOps generated; apply it separately from the migration"
	case action == Replace && r.key == "" && r.typ != "google_compute_instance_template": // those cannot be updated
		return Replaces, "would be destroyed and created again"
	case action == Create && (existingType.MatchString(r.typ) || r.typ == "aws_lb" && !c.step.ID.CreatesLoadBalancer()):
		return Creates, "would be created, though a running cluster has it; is this the cluster's Terraform state?"
	case !c.allowed[r] && !c.isDrift(r, action):
		return c.wrongStepReason(r)
	case action == Create && !c.step.ID.CreatesLoadBalancer() && change.admits() != "":
		return Opens, "would admit " + change.admits() + ", which is closed today"
	}
	if classic := c.step.Problem.Classic; classic != nil && !c.step.ID.DeletesLoadBalancer() && change.detaches(classic.Name) {
		return LosesOldAddress, "would detach the Classic Load Balancer; add loadBalancerName: " + classic.Name + " to spec.externalLoadBalancers of its instance group"
	}
	before, _ := change.Change.Before["max_size"].(float64)
	if after, ok := change.Change.After["max_size"].(float64); ok && after < before {
		return Shrinks, fmt.Sprintf("would have its max_size lowered from %v to %v, which terminates instances without a drain", before, after)
	}
	return "", ""
}

// isExpectedDeletion reports whether the step is expected to delete a resource that kOps no longer generates.
func (c *checker) isExpectedDeletion(change plannedChange) bool {
	if change.ModuleAddress != c.step.Module {
		return false
	}
	if argument := keyArgument(change.Type); argument != "" {
		key, _ := change.Change.Before.stringValue(argument)
		_, path, _ := strings.Cut(key, c.step.Problem.Cluster+"/")
		return c.step.ID == c.step.finalStep() && !c.isRenamed(change) && (strings.HasPrefix(path, "addons/") || strings.HasPrefix(path, "manifests/"))
	}
	return c.dir.ownsDeletion(c.step, change.Address, change.Type+"."+change.Name)
}

// isRenamed reports whether a generated resource has the path of the state store object that change had before.
func (c *checker) isRenamed(change plannedChange) bool {
	key, _ := change.Change.Before.stringValue(keyArgument(change.Type))
	return key != "" && slices.ContainsFunc(c.dir.resources, func(r *resource) bool { return r.key == key })
}

// isDrift reports whether a change is an update of something that an earlier step has applied and that no node boots with,
// such as a tag of the VPC. Terraform includes such dependencies in every plan.
func (c *checker) isDrift(r *resource, action string) bool {
	matters := r.key != "" || c.stages.machines[r] || policyType.MatchString(r.typ) || balancerType.MatchString(r.typ) || firewallType.MatchString(r.typ)
	code, _ := c.wrongStepReason(r)
	return action == Update && !matters && code == EarlierStep
}

// wrongStepReason returns why a change that belongs to another step is not allowed.
func (c *checker) wrongStepReason(r *resource) (Code, string) {
	owner := c.step.owningStep(c.stages, r)
	switch at, now := slices.Index(c.step.Plan, owner), slices.Index(c.step.Plan, c.step.ID); {
	case c.step.restoresPreMigrationTemplates():
		return LaterStep, "is not part of step " + string(c.step.ID)
	case owner == "":
		return LaterStep, "is to be applied after the migration"
	case at > now:
		return LaterStep, "belongs to the later step " + string(owner)
	}
	return EarlierStep, "belongs to the earlier step " + string(owner) + ", so it has changed since, or was not applied"
}

// compareContents finds a saved plan that was made before the files were generated or patched.
func (c *checker) compareContents(r *resource, change plannedChange) {
	content, isObject := change.Change.After.stringValue("content")
	if file := r.files["content"]; isObject && file != "" && norm.NFC.String(string(c.dir.files[file])) != content { // as Terraform does with all text
		c.reportSavedPlanDiffersFromFile(change, file)
	}
	userData, isTemplate := change.Change.After.stringValue("user_data")
	file := r.files["user_data"]
	if !isTemplate || r.typ != "aws_launch_template" || file == "" || userData == base64.StdEncoding.EncodeToString(c.dir.files[file]) {
		return
	}
	if boot, err := bootconfig.Parse([]byte(userData)); err == nil && c.step.dnsMode() != cluster.Gossip {
		if p, ok := c.dir.bootProblem(c.step, boot); ok {
			c.addProblemOnce(p)
		}
	}
	c.reportSavedPlanDiffersFromFile(change, file)
}

func (c *checker) reportSavedPlanDiffersFromFile(change plannedChange, file string) {
	c.Problems = append(c.Problems, problemf(Stale, change.Address, "differs from %s; run terraform plan again", c.dir.FilePath(file)))
}

// findMissing finds resources of the step that the saved plan leaves out.
func (c *checker) findMissing() {
	for _, r := range c.selected {
		if address := c.step.address(r); !c.covered[r] {
			c.Problems = append(c.Problems, problemf(Incomplete, address, "is part of this step, and the saved plan leaves it out"))
		}
	}
}
