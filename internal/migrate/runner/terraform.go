package runner

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/tfbin"
)

// Terraform says where the Terraform configuration is, and who applies it.
type Terraform struct {
	Binary string // empty if the operator applies
	Root   string // empty for [Options.TargetDir]
	Module string
}

// TerraformFlag is the name under which the journal has [Terraform.Binary].
const TerraformFlag = runstate.TerraformFlag

// moduleAddress matches module.kops, module.a.Module.b and module.kops["prod"].
var moduleAddress = regexp.MustCompile(`^(module\.[\pL_][\pL\pN_-]*(\[(\d+|"[^"]*")\])?(\.|$))+$`)

// objectAddress matches an object in the cluster, such as ConfigMap/kube-system/coredns.
var objectAddress = regexp.MustCompile(`^[A-Z]\w*/`)

func isTerraformAddress(address string) bool { return !objectAddress.MatchString(address) }

// checkTerraform refuses options that do not fit the plan, or each other.
func (o Options) checkTerraform(p plan.Problem) error {
	t, via := o.Terraform, p.Via
	if err := CheckModuleAddress(t.Module); err != nil {
		return err
	}

	hasTerraformFlags := t != Terraform{}
	switch {
	case via != plan.Terraform && hasTerraformFlags:
		return inputErrorf("the plan was made with --via %s; leave out --terraform, --terraform-root and --terraform-module, or plan again with --via terraform", via)
	case t.Binary != "" && (p.Cloud != cluster.AWS || p.Endpoints != plan.Balancer):
		return inputErrorf("--terraform works only on AWS and with --endpoints load-balancer; leave it out, and muster prints the commands of each step")
	case t.Module != "" && t.Root == "" && t.Binary != "":
		return inputErrorf("--terraform-module needs --terraform-root: the directory of the root module that calls %s", t.Module)
	case t.Binary != "" && o.TargetDir == "":
		return inputErrorf("--terraform needs --target-dir: the directory that kops update cluster --target=terraform writes to (its --out)")
	case o.OperatorApplies(via) && slices.ContainsFunc(o.Allow, isTerraformAddress):
		return inputErrorf("--allow-change needs --terraform; if you apply the steps yourself, pass it to muster terraform check")
	}

	return nil
}

// OperatorApplies reports whether muster only prints the steps of a plan, and waits for them.
func (o Options) OperatorApplies(via plan.Executor) bool {
	return via == plan.Terraform && o.Terraform.Binary == ""
}

// checkHandover refuses to leave to the operator a step that muster has begun with --terraform. Without that flag muster could
// neither uncordon a node nor tell that an apply has failed half way. The other way round, muster plans the step and does the rest.
func (q Request) checkHandover() error {
	h := q.History
	next, unfinished := h.Status.Next()
	handsOver := h.DrivesTerraform() && q.OperatorApplies(h.Plan.Problem.Via)
	isWithinStep := unfinished && h.Status.Begun
	if !handsOver || !isWithinStep || next.ID.CreatesLoadBalancer() { // the operator can complete that one
		return nil
	}
	return inputErrorf("step %d (%s) was started with --terraform and may be partly applied; pass --terraform PATH until the step is done or rolled back", next.Number, next.ID)
}

// findTerraform finds the binary of --terraform, and checks what it is to apply; nil without that flag.
func (r *Runner) findTerraform(ctx context.Context) (*terraformexec.Config, error) {
	o, cfg := r.request.Options, r.config
	if o.Terraform.Binary == "" {
		return nil, nil
	}

	binary, err := tfbin.Find(ctx, o.Terraform.Binary, cmp.Or(o.Terraform.Root, o.TargetDir))
	if err != nil {
		return nil, cmp.Or(ctx.Err(), inputErrorf("--terraform: %w", err))
	}

	t := &terraformexec.Config{Binary: binary, Dir: o.TargetDir, Module: o.Terraform.Module, Allow: o.Allow, Plan: plan.IDs(cfg.Plan.Steps)}
	if cfg.Direction == journal.Abort { // which applies nothing
		return t, nil
	}

	t.Unusable = t.Preflight(ctx, cfg.Plan.Problem, r.request.DryRun)
	if errors.Is(t.Unusable, terraformexec.ErrNotInitialized) {
		r.reporter.Warn(t.Unusable.Error())
		t.Unusable = nil
	}
	return t, ctx.Err()
}

// CheckModuleAddress refuses a --terraform-module that is given, and is no address of a module.
func CheckModuleAddress(address string) error {
	if address != "" && (!moduleAddress.MatchString(address) || strings.HasSuffix(address, ".")) {
		return inputErrorf("--terraform-module %q; want the address of a module, such as module.kops", address)
	}
	return nil
}
