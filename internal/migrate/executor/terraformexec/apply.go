package terraformexec

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// apply generates, patches, plans, checks and applies a step. It succeeds only if Terraform has applied all of the step, or
// finds nothing of it left to apply.
func (a *Applier) apply(ctx context.Context, s plan.Planned, log func(string)) error {
	part := a.config.stepOf(a.env.Problem, s.ID)
	dir, err := a.Generate(ctx, s, log)
	if err != nil {
		return err
	}
	if err := dir.Verify(part); err != nil {
		return fmt.Errorf("nothing was applied, because the generated files failed a check: %w", err)
	}
	targets, err := dir.Targets(part)
	if err != nil {
		return err
	}
	binary := a.config.Binary
	log(fmt.Sprintf("%s   (%s, %s)", binary.Command("plan"), binary.Version, humanize.Count(len(targets), "-target flag")))
	saved, err := binary.Plan(ctx, targets, log)
	if err != nil {
		return a.env.StoreFailureOutput(ctx, err)
	}
	defer saved.Remove()
	changed, err := checkSavedPlan(dir, saved.JSON, part, log)
	if err != nil {
		return err
	}
	if len(changed) == 0 {
		log("no changes: Terraform has nothing left to apply for this step")
		return nil
	}
	if err := a.env.Etcd().CheckUpdate(ctx); err != nil {
		return err
	}
	if err := a.prepareAddons(ctx, s, log); err != nil {
		return err
	}
	if err := a.recordAllowed(ctx, changed); err != nil {
		return err
	}
	log(binary.Command("apply").String() + "   (the saved plan)")
	applySaved := func() error { return a.env.StoreFailureOutput(ctx, saved.Apply(ctx, log)) }
	return a.env.GuardKeys(ctx, log, func() error { return reconcile.RunUpdate(ctx, applySaved) })
}

// prepareAddons tests the images of the add-ons that a step would apply, and saves the objects whose edits it would undo.
func (a *Applier) prepareAddons(ctx context.Context, s plan.Planned, log func(string)) error {
	if !terraform.MayApplyAddons(a.config.Plan, s.ID) {
		return nil
	}
	k, _, _ := a.generator(s)
	return kopsupdate.Update{Env: a.env, Kops: k, Rollback: s.ID.Restores() != "", Accepts: a.config.Accepts}.PrepareForTerraform(ctx, log)
}

// recordAllowed adds those of some changed addresses to the run's account that the operator has allowed.
func (a *Applier) recordAllowed(ctx context.Context, changed []string) error {
	var allowed runstate.Decisions
	for _, address := range changed {
		if slices.Contains(a.config.Allow, address) {
			allowed.GivenUp = append(allowed.GivenUp, runstate.Decision{Subject: address, Change: "Terraform would change it, although no step needs that"})
		}
	}
	return reconcile.RecordDecisions(ctx, allowed)
}

// generator returns the kOps that generates the files of a step, and its arguments. If that kOps is nil, missing is the error to report.
func (a *Applier) generator(s plan.Planned) (k *kopsbin.Kops, args []string, missing error) {
	args = kops.UpdateClusterArgs(a.env.Problem.Cluster, "--target=terraform", "--out="+a.config.Dir)
	args = append(args, plan.Update{Overrides: a.env.Shell.LifecycleOverrides}.Flags()...)
	switch {
	case s.ID.Restores() != "":
		return a.env.OldKops, append(args, "--allow-kops-downgrade"), step.ErrNoOldKops
	case s.ID.CreatesLoadBalancer():
		return a.env.OldKops, args, step.ErrNoOldKops
	}
	return a.env.Kops, args, a.env.NoKopsError()
}

// Generate has kOps write the files, and patches them if they need the load balancer's addresses.
func (a *Applier) Generate(ctx context.Context, s plan.Planned, log func(string)) (*terraform.Dir, error) {
	k, args, missing := a.generator(s)
	if k == nil {
		return nil, missing
	}
	if err := (kopsupdate.Update{Env: a.env, Kops: k, Rollback: s.Reverts}).Generate(ctx, args, withoutApplyHint(log)); err != nil {
		return nil, err
	}
	if release, _ := kops.ParseRelease(k.Version); release.Has(kops.Hybrid) && !s.ID.CreatesLoadBalancer() {
		if err := a.patch(ctx, log); err != nil {
			return nil, fmt.Errorf("write the load balancer's addresses to %s: %w; do not apply these files", a.config.Dir, err)
		}
	}
	return terraform.Open(a.config.Dir)
}

// withoutApplyHint drops what kOps suggests after it has generated (v1.36.2:cmd/kops/update_cluster.go:448): to apply everything,
// and to replace nodes with kops rolling-update. Either would break the order of the steps.
func withoutApplyHint(log func(string)) func(string) {
	generated := false
	return func(line string) {
		if !generated {
			log(line)
		}
		generated = generated || strings.HasPrefix(line, kopsbin.LogPrefix+"Terraform output has been placed into ")
	}
}

// patch writes the load balancer's addresses into kOps's generated files, if the DNS mode is hybrid or None.
func (a *Applier) patch(ctx context.Context, log func(string)) error {
	w, err := a.env.Observe(ctx)
	if err != nil {
		return err
	}
	if t := w.Spec.DNSMode(kops.MigrationRelease); t != cluster.None && t != cluster.Hybrid {
		return nil
	}
	lb, err := terraform.BalancerOf(w.Cloud)
	if err != nil {
		return err
	}
	dir, err := terraform.Open(a.config.Dir)
	if err != nil {
		return err
	}
	changes, err := dir.Complete(lb)
	if err != nil || len(changes) == 0 {
		return err
	}
	log(fmt.Sprintf("writing the load balancer's addresses to %s in %s", humanize.Count(len(changes), "file"), dir.Path))
	return dir.Write(changes)
}

// checkSavedPlan logs and returns the addresses that a saved plan changes. It fails if it may not be applied.
func checkSavedPlan(dir *terraform.Dir, shown []byte, part terraform.Step, log func(string)) (changed []string, err error) {
	saved, err := terraform.ReadSavedPlan(bytes.NewReader(shown))
	if err != nil {
		return nil, fmt.Errorf("read the Terraform plan: %w", err)
	}
	result, err := dir.Check(saved, part)
	if err != nil {
		return nil, err
	}
	for _, c := range result.Changes {
		log(fmt.Sprintf("  %-7s %s", c.Action, c.Address))
		changed = append(changed, c.Address)
	}
	for _, p := range result.Problems {
		log("refused: " + p.String())
	}
	if c, found := lists.Find(result.Changes, replacesEtcdVolume); found { // which --allow-change does not lift
		return nil, fmt.Errorf("nothing was applied, because the Terraform plan would %s %s, a volume of etcd; "+
			"make the Terraform state and the spec match the volume that etcd uses, then resume", c.Action, c.Address)
	}
	if err := result.Err(); err != nil {
		return nil, fmt.Errorf("nothing was applied, because Muster refused the Terraform plan: %w; %s", err, refusalAdvice(result.Problems))
	}
	return changed, nil
}

// etcdVolume matches the address that kOps gives a volume of etcd, which is named MEMBER.etcd-CLUSTER.NAME.
var etcdVolume = regexp.MustCompile(`(^|\.)aws_ebs_volume\.[\w-]+-etcd-`)

// replacesEtcdVolume reports whether a change creates or destroys a volume of etcd.
func replacesEtcdVolume(c terraform.ResourceChange) bool {
	return etcdVolume.MatchString(c.Address) && slices.Contains([]string{terraform.Create, terraform.Delete, terraform.Replace}, c.Action)
}

// refusalAdvice says what to do about the problems of a plan that was just made from freshly generated files.
func refusalAdvice(problems []terraform.Problem) string {
	otherFiles := func(p terraform.Problem) bool { return p.Code == terraform.Stale || p.Code == terraform.Incomplete }
	if slices.ContainsFunc(problems, otherFiles) {
		return "check that --terraform-module names the module whose source is --target-dir, and that no override file or TF_CLI_ARGS changes the plan, then resume"
	}
	return "remove the cause and resume, or resume with --allow-change ADDRESS for each change that you accept"
}
