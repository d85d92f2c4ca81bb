package terraformexec

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/shell"
)

// ErrNotInitialized is the error of a dry [Config.Preflight] that could not read the Terraform state.
var ErrNotInitialized = errors.New("could not check whether the Terraform state manages the cluster: the root module is not initialized, and a dry run does not run init")

// preflightTimeout allows for an init that downloads the AWS provider.
const preflightTimeout = 10 * time.Minute

// Preflight checks that generating changes nothing but files, and that the files and the Terraform state belong to the
// cluster. Unless dry is set, it initializes the root module if necessary.
func (c *Config) Preflight(ctx context.Context, p plan.Problem, dry bool) error {
	if !kops.FeatureFlags(os.Getenv(kops.FeatureFlagsVariable)).Enable(kops.TerraformManagedFiles) {
		return errors.New("KOPS_FEATURE_FLAGS has -TerraformManagedFiles, with which kOps writes to the state store at once instead of step by step; " +
			"remove that flag, then generate and apply with the kOps version that last updated the cluster")
	}
	groups, err := c.generatedGroups(p)
	if err != nil {
		return fmt.Errorf("--target-dir: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	switch {
	case c.Binary.Initialized():
	case dry:
		return ErrNotInitialized
	default:
		if err := c.Binary.Init(ctx); err != nil {
			return fmt.Errorf("%w; initialize %s yourself, with the flags that its backend needs", err, c.Binary.Root)
		}
	}
	managed, err := c.Binary.Resources(ctx)
	if err != nil {
		return fmt.Errorf("read the Terraform state of %s: %w", c.Binary.Root, err)
	}
	return c.checkManaged(p.Cluster, groups, managed)
}

// generatedGroups returns the addresses, without a module, of the Auto Scaling groups in the cluster's generated files. They have
// the cluster's name.
func (c *Config) generatedGroups(p plan.Problem) (groups []string, err error) {
	dir, err := terraform.Open(c.Dir)
	if err != nil {
		return nil, err
	}
	anyRelease := terraform.AnyRelease(p)
	if err := dir.Verify(anyRelease); err != nil {
		return nil, err
	}
	all, err := dir.Assign(anyRelease)
	for _, r := range all {
		if strings.HasPrefix(r.Address, "aws_autoscaling_group.") {
			groups = append(groups, r.Address)
		}
	}
	return groups, err
}

// checkManaged refuses a Terraform state that has none of the cluster's groups, with which a plan would create the cluster again.
func (c *Config) checkManaged(name string, groups, managed []string) error {
	var modules []string
	for _, address := range managed {
		for _, g := range groups {
			if module, ok := strings.CutSuffix(address, g); ok {
				modules = append(modules, strings.TrimSuffix(module, "."))
			}
		}
	}
	switch {
	case slices.Contains(modules, c.Module):
		return nil
	case len(modules) == 0:
		return fmt.Errorf("the Terraform state of %s has no Auto Scaling group of %s, so a plan would create the cluster again; check --terraform-root, the backend and the workspace", c.Binary.Root, name)
	case modules[0] == "":
		return fmt.Errorf("the Terraform state of %s has %s in its root module, not in %s; pass --terraform-module=", c.Binary.Root, name, c.Module)
	}
	return fmt.Errorf("the Terraform state of %s has %s in a module; pass %s", c.Binary.Root, name, shell.Command("--terraform-module %s", modules[0]))
}
