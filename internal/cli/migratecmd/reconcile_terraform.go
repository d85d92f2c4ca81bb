package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec/tfbin"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// terraformFlags say where the Terraform configuration is, and who applies it.
type terraformFlags struct {
	binary string // empty if the operator applies
	root   string // empty for --target-dir
	module string
}

const terraformFlag = "terraform"

func (t *terraformFlags) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&t.binary, terraformFlag, "", "the terraform or tofu `binary` with which muster plans and applies each step, on AWS (default: muster prints the commands, and waits)")
	f.StringVar(&t.root, "terraform-root", "", "`directory` of the root module, in which Terraform runs (default: --target-dir)")
	f.StringVar(&t.module, "terraform-module", "", "`address` of the module whose source is --target-dir, such as module.kops (default: it is the root module)")
}

// moduleAddress matches module.kops, module.a.module.b and module.kops["prod"].
var moduleAddress = regexp.MustCompile(`^(module\.[\pL_][\pL\pN_-]*(\[(\d+|"[^"]*")\])?(\.|$))+$`)

// checkTerraformFlags refuses flags that do not fit the plan, or each other.
func (x *executorFlags) checkTerraformFlags(p plan.Problem) error {
	t, via := x.terraform, p.Via
	if err := checkModuleAddress(t.module); err != nil {
		return err
	}
	switch {
	case via != plan.Terraform && cmp.Or(t.binary, t.root, t.module) != "":
		return console.Usagef("the plan was made with --via %s; leave out --terraform, --terraform-root and --terraform-module, or plan again with --via terraform", via)
	case t.binary != "" && (p.Cloud != cluster.AWS || p.Endpoints != plan.Balancer):
		return console.Usagef("--terraform works only on AWS and with --endpoints load-balancer; leave it out, and muster prints the commands of each step")
	case t.module != "" && t.root == "" && t.binary != "":
		return console.Usagef("--terraform-module needs --terraform-root: the directory of the root module that calls %s", t.module)
	case t.binary != "" && x.targetDir == "":
		return console.Usagef("--terraform needs --target-dir: the directory that kops update cluster --target=terraform writes to (its --out)")
	case x.operatorApplies(via) && len(x.allow) > 0:
		return console.Usagef("--allow-change needs --terraform; if you apply the steps yourself, pass it to muster terraform check")
	}
	return nil
}

// operatorApplies reports whether muster only prints the steps of a plan, and waits for them.
func (x *executorFlags) operatorApplies(via plan.Executor) bool {
	return via == plan.Terraform && x.terraform.binary == ""
}

// checkHandover refuses to leave to the operator a step that muster has begun with --terraform. Without that flag muster could
// neither uncordon a node nor tell that an apply has failed half way. The other way round, muster plans the step and does the rest.
func (o *reconcileOptions) checkHandover(via plan.Executor) error {
	next, unfinished := o.history.status.Next()
	if !o.operatorApplies(via) || !o.history.drivesTerraform() || !unfinished || !o.history.status.Begun || next.ID.CreatesLoadBalancer() { // the operator can complete that one
		return nil
	}
	return console.Usagef("step %d (%s) was started with --terraform and may be partly applied; pass --terraform PATH until the step is done or rolled back", next.Number, next.ID)
}

// findTerraform finds the binary of --terraform, and checks what it is to apply; nil without that flag. Warnings go to w.
func (o *reconcileOptions) findTerraform(ctx context.Context, w io.Writer, cfg reconcile.Config) (*terraformexec.Config, error) {
	flags := o.terraform
	if flags.binary == "" {
		return nil, nil
	}
	binary, err := tfbin.Find(ctx, flags.binary, cmp.Or(flags.root, o.targetDir))
	if err != nil {
		return nil, cmp.Or(ctx.Err(), console.Usagef("--terraform: %w", err))
	}
	t := &terraformexec.Config{Binary: binary, Dir: o.targetDir, Module: flags.module, Allow: o.allow, Plan: plan.IDs(cfg.Plan.Steps)}
	if cfg.Direction == journal.Abort { // which applies nothing
		return t, nil
	}
	if t.Unusable = t.Preflight(ctx, cfg.Plan.Problem, o.isDryRun()); errors.Is(t.Unusable, terraformexec.ErrNotInitialized) {
		console.Warnf(w, "%v", t.Unusable)
		t.Unusable = nil
	}
	return t, ctx.Err()
}
