package step

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/tfbin"
	"github.com/muster-dev/muster/internal/shell"
)

// UpdateTimeout bounds one kops update, which may wait for a load balancer.
const UpdateTimeout = 30 * time.Minute

// ErrNoOldKops reports that [Config.OldKops] is needed.
var ErrNoOldKops = errors.New("a rollback needs the kops binary that managed the cluster before the migration; pass it with --kops-before, or pass --download-kops")

// NoKopsError returns why there is no [Config.Kops].
func (e *Env) NoKopsError() error {
	return cmp.Or(e.NoKops, errors.New("no kops binary is set; pass --kops, or set $KOPS"))
}

// NeedKops returns the [Step.Needs] of a step that runs [Config.Kops].
func (e *Env) NeedKops() []string {
	if e.Kops == nil {
		return []string{e.NoKopsError().Error()}
	}
	return nil
}

// NeedOldKops returns the [Step.Needs] of a step that runs [Config.OldKops].
func (e *Env) NeedOldKops() []string {
	if e.OldKops == nil {
		return []string{ErrNoOldKops.Error()}
	}
	return nil
}

// OldKopsCommand returns a command of [Config.OldKops], with a placeholder for a binary that a dry run does not have.
func (e *Env) OldKopsCommand(args []string) shell.Line {
	return cmp.Or(e.OldKops, &kopsbin.Kops{Path: "OLD_KOPS"}).Command(args)
}

// RunLastKops runs [Env.RequireLastKops]. Every command with --yes may update the cluster, even kops delete instance.
func (e *Env) RunLastKops(ctx context.Context, w Snapshot, logf func(string), args ...string) error {
	k, err := e.RequireLastKops(w)
	if err != nil {
		return err
	}

	run := func() error { return e.StoreFailureOutput(ctx, k.Run(ctx, args, logf)) }
	if !slices.Contains(args, "--yes") {
		return run()
	}

	if err := e.Etcd().CheckUpdate(ctx); err != nil {
		return err
	}
	return e.GuardKeys(ctx, logf, run)
}

// RequireLastKops returns the kOps version that last updated the cluster, for a command that may create machines. That renders every
// group again, so any other version would undo that update.
func (e *Env) RequireLastKops(w Snapshot) (*kopsbin.Kops, error) {
	if why := problem.SurplusBlocker(w.Spec, w.Cloud, e.Shell); why != "" {
		return nil, errors.New(why)
	}
	if k := e.LastKops(w); k != nil {
		return k, nil
	}
	return nil, fmt.Errorf("kOps %s last updated the cluster, and another version would configure new instances differently; "+
		"pass that binary with --kops, or with --kops-before if it is older than %s", w.Version, e.Problem.Release())
}

// LastKops returns the kOps that last updated the cluster, or nil if it is not available.
func (e *Env) LastKops(w Snapshot) *kopsbin.Kops {
	for _, k := range []*kopsbin.Kops{e.Kops, e.OldKops} {
		if k != nil && k.Version == w.Version {
			return k
		}
	}
	return nil
}

// ShellWith returns how suggested commands reach the cluster with a binary of kOps. If that is nil, they name the version that
// migrates.
func (e *Env) ShellWith(k *kopsbin.Kops) shell.Target {
	if k == nil {
		return e.Shell.WithKops(shell.KopsOfVersion(e.Problem.Release().VersionAfter(e.Problem.PreviousKops)))
	}
	return e.Shell.WithKops(k.Path)
}

// ShellWithPreviousKops is [Env.ShellWith] for the kOps that managed the cluster before the run.
func (e *Env) ShellWithPreviousKops() shell.Target {
	switch previous := e.Problem.PreviousKops; {
	case e.OldKops != nil:
		return e.ShellWith(e.OldKops)
	case e.Kops != nil && e.Kops.Version == previous:
		return e.ShellWith(e.Kops)
	case previous == "":
		return e.Shell.WithKops("OLD_KOPS") // the placeholder that a plan has
	default:
		return e.Shell.WithKops(shell.KopsOfVersion(previous))
	}
}

// StoreFailureOutput stores the output of a failed kops or Terraform next to the journal, and adds its location to the
// error.
func (e *Env) StoreFailureOutput(ctx context.Context, err error) error {
	var command, output string
	var ofKops *kopsbin.RunError
	var ofTerraform *tfbin.RunError
	switch {
	case errors.As(err, &ofKops):
		command, output = ofKops.Command, ofKops.Output
	case errors.As(err, &ofTerraform):
		command, output = "terraform-"+ofTerraform.Command, ofTerraform.Output
	}
	if output == "" {
		return err
	}
	keeping, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	key := store.Paths(e.Problem.Cluster).Muster("kops", "failed-"+command+".log")
	if _, storeErr := e.Store.Put(keeping, key, []byte(output), store.Any); storeErr != nil {
		return err // its cause is in the error, and the rest was shown
	}
	return fmt.Errorf("%w; full output: %s", err, store.Where(e.Store, key))
}
