package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// answers are what the operator has chosen in the place of flags.
type answers struct {
	toKops               kops.Release
	via                  plan.Executor
	createBalancer       bool
	targetDir, terraform string
	overrides            string
}

// args returns the answers as flags.
func (a answers) args() (args shell.Line) {
	if a.toKops != 0 {
		args = args.Add("--%s %s", cmdflags.ToKopsFlag, a.toKops)
	}
	args = args.Flag("--target-dir", a.targetDir).Flag("--terraform", a.terraform).Flag("--via", string(a.via)).Flag("--lifecycle-overrides", a.overrides)
	if a.createBalancer {
		args = args.Add("--create-balancer")
	}
	return args
}

// planOptions returns what the flags and the answers ask of the planner.
func (m *migration) planOptions() (plan.Options, error) {
	ask, err := m.planFlags.Options(cluster.None)
	ask.Via, ask.CreateBalancer = cmp.Or(ask.Via, m.answers.via), ask.CreateBalancer || m.answers.createBalancer
	ask.ToKops = cmp.Or(ask.ToKops, m.answers.toKops)
	return ask, err
}

// A choice asks the operator what no flag says, and reports whether the answer changes the plan.
type choice func(context.Context, *observe.Cluster, verdict.Verdict) (changesPlan bool, err error)

// makeChoices is the [choice] of what the cluster leaves open.
func (m *migration) makeChoices(ctx context.Context, seen *observe.Cluster, v verdict.Verdict) (changed bool, err error) {
	if err := m.chooseTool(ctx, seen); err != nil {
		return false, err
	}

	lacksBalancer := slices.ContainsFunc(v.Blockers, func(f audit.Finding) bool { return f.ID == audit.NoLoadBalancer })
	if lacksBalancer && question.CanAsk(m.s) {
		fmt.Fprintf(m.s.Err, "The API has no load balancer, which DNS mode None needs. A new one, of type %s, costs money, and kubeconfigs have to be exported again.\n", seen.Spec.NewBalancerType())
		agreed, err := question.Confirm(ctx, m.s, "Add one to the plan?")
		switch {
		case err != nil:
			return false, err
		case agreed:
			m.answers.createBalancer = true
			return true, nil
		}
	}

	ask, err := m.planOptions()
	return cmp.Or(ask.Via, v.Problem.Via) != v.Problem.Via, err
}

// chooseTool settles whether kOps or Terraform applies the changes. kops update cluster would change resources behind Terraform's
// back, so a cluster with any sign of Terraform is never planned without an answer.
func (m *migration) chooseTool(ctx context.Context, seen *observe.Cluster) error {
	ask, err := m.planOptions()
	if err != nil {
		return err
	}

	sign := seen.SignOfTerraform()
	switch {
	case ask.Via != "": // the flag has settled it
	case cmp.Or(m.flags.TargetDir, m.flags.Terraform.Binary) != "":
		m.answers.via = plan.Terraform
		return nil
	case sign == "":
		return nil
	case !question.CanAsk(m.s):
		return console.Refusef("Terraform seems to manage %s: %s; pass --via terraform --target-dir DIR, or --via kops", m.Name, sign)
	default:
		fmt.Fprintf(m.s.Err, "Terraform seems to manage this cluster: %s.\n", sign)
		tool, err := question.Choose(ctx, m.s, "Which tool applies its changes?", string(plan.Terraform), string(plan.Kops), question.Later)
		if err != nil || tool == question.Later {
			return cmp.Or[error](err, console.Refusef("no tool was chosen; nothing was changed"))
		}
		m.answers.via = plan.Executor(tool)
	}

	lacksWorkspace := cmp.Or(ask.Via, m.answers.via) == plan.Terraform && m.flags.TargetDir == ""
	if !lacksWorkspace || !question.CanAsk(m.s) {
		return nil
	}
	return m.chooseWorkspace(ctx, seen.Spec.Cloud)
}

// chooseWorkspace asks where the Terraform configuration is, and who applies it.
func (m *migration) chooseWorkspace(ctx context.Context, c cluster.Cloud) error {
	dir, given, err := question.Until(ctx, m.s, "Type the directory of kOps's kubernetes.tf", func(dir string) string {
		if _, err := os.Stat(filepath.Join(dir, "kubernetes.tf")); err != nil {
			return fmt.Sprintf("There is no kubernetes.tf in %q. Muster needs the directory that kOps writes to with --target=terraform (its --out).", humanize.Short(dir))
		}
		return ""
	})
	if !given {
		return cmp.Or[error](err, console.Usagef("no directory was named; nothing was changed"))
	}

	m.answers.targetDir = dir
	if err := m.flags.choose("target-dir", dir); err != nil {
		return err
	}
	if c != cluster.AWS || m.flags.Terraform.Binary != "" {
		return nil
	}

	for _, binary := range []string{"terraform", "tofu"} {
		if _, err := exec.LookPath(binary); err != nil {
			continue
		}

		agreed, err := question.Confirm(ctx, m.s, "Shall Muster run "+binary+" there? Otherwise it prints the commands.")
		switch {
		case err != nil:
			return err
		case agreed:
			m.answers.terraform = binary
			return m.flags.choose(terraformFlag, binary)
		}
	}

	return nil
}
