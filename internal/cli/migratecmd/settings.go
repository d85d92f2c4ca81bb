package migratecmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/release"
	"github.com/muster-dev/muster/internal/migrate/engine/probesource"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// settings are the values of the flags that configure a run. [flagMemory] has those that are in effect.
type settings struct {
	runner.Options
	list  listFlags
	gates cmdflags.Gates
	// notify is the command of --notify.
	notify string
}

const (
	contextFlag            = "context"
	commandFlag            = "gate-exec"
	confirmedFlag          = "confirmed"
	terraformFlag          = runner.TerraformFlag
	replaceCredentialsFlag = "replace-credentials"
	overridesFlag          = runstate.OverridesFlag
	// allowChangeFlag accepts a change that the operator has seen in one preview or Terraform plan, and is not remembered.
	allowChangeFlag = "allow-change"
)

func (x *settings) addTo(cmd *cobra.Command) {
	x.gates.AddTo(cmd)
	x.addNotifyFlag(cmd)
	x.addExecutorFlags(cmd)
}

// addExecutorFlags adds the flags for running kops, Terraform and API probes.
func (x *settings) addExecutorFlags(cmd *cobra.Command) {
	x.list.addTo(cmd)
	addTerraformFlags(cmd, &x.Terraform)
	f := cmd.Flags()
	f.StringVar(&x.Kops, kopsFlag, "", "the `binary` of the kOps that the plan is for; a wrapper script must exec it, or kops keeps running if muster is killed (default: $KOPS, then PATH)")
	f.StringVar(&x.KopsBefore, kopsBeforeFlag, "", "the kOps `binary` that managed the cluster before the migration; a rollback needs it, and so does the replacement of a Classic Load Balancer")
	f.StringSliceVar(&x.Overrides, overridesFlag, nil, "`overrides` for every kops update cluster, as TASK=LIFECYCLE, in addition to those that the spec needs")
	f.StringArrayVar(&x.Allow, allowChangeFlag, nil, "`address` of a resource whose change you accept, after the run has stopped at it; repeatable, not remembered")
	f.StringVar(&x.Kubeconfig, "kubeconfig", "", "kubeconfig `file` of the cluster (default: $KUBECONFIG, else ~/.kube/config)")
	f.StringVar(&x.Context, contextFlag, "", "`name` of the kubeconfig's context; it must belong to the cluster (default: the current one if it does, else the one with the cluster's name)")
	f.StringVar(&x.TargetDir, "target-dir", "", "`directory` that kops update cluster --target=terraform writes to (plans via terraform)")
	f.StringSliceVar(&x.Confirmed, confirmedFlag, nil, "IDs of `steps` that you have done and whose result Muster cannot observe (plans via terraform)")
	f.DurationVar(&x.Interval, "interval", 0, "pause between two observations of the cluster, each about 20 requests on AWS (default 5s; 30s on Hetzner, and while waiting for you to apply Terraform)")
	f.DurationVar(&x.JoinTimeout, "join-timeout", 15*time.Minute, "how long a new node, or the cluster, may fail validation during a rolling replacement; then the run stops")
	f.DurationVar(&x.MinReady, "min-ready", 10*time.Second, "how long a new node and the cluster must pass validation, and a new pod must be ready, before the run relies on them")
	f.DurationVar(&x.PostDrainDelay, "post-drain-delay", 5*time.Second, "pause between draining a node and terminating its instance")
	f.StringSliceVar(&x.IgnorePods, runstate.IgnorePodFlag, nil, "`pods` that validation ignores, and that are evicted even if they cannot run elsewhere: NAMESPACE/KIND/NAME for those of one workload, such as shop/statefulset/db, or NAMESPACE/NAME, in which * matches any text")
	f.DurationVar(&x.DrainTimeout, "drain-timeout", workloads.DefaultDrainTimeout, "how long draining one node may take, including its pods' grace periods, and how long an evicted pod may take to come back; then the run stops")
	f.DurationVar(&x.ApplyTimeout, "apply-timeout", 2*time.Hour, "how long to wait for you to apply a step; then the run stops (plans via terraform)")
	f.StringVar(&x.ProbeImage, "probe-image", "", "container `image` with muster as its entry point, to probe the API from workers (default: no probes from workers)")
	f.DurationVar(&x.ProbeInterval, "probe-interval", probesource.DefaultInterval, "pause between two probes of an API address; 20 are sent before the first change")
	f.DurationVar(&x.MaxOutage, "max-api-outage", probe.DefaultMaxOutage, "how long the API may answer no probe, unless the plan announces that; then the run stops")
}

func (x *settings) validate() error {
	for _, d := range []struct {
		flag string
		is   time.Duration
		zero bool // 0 is allowed
	}{
		{"interval", x.Interval, true}, {"join-timeout", x.JoinTimeout, false}, {"drain-timeout", x.DrainTimeout, false}, {"apply-timeout", x.ApplyTimeout, false},
		{"min-ready", x.MinReady, true}, {"post-drain-delay", x.PostDrainDelay, true}, {"max-api-outage", x.MaxOutage, false},
	} {
		isRefusedZero := d.is == 0 && !d.zero
		if d.is < 0 || isRefusedZero {
			return console.Usagef("--%s %v; want a duration such as 90s or 15m", d.flag, d.is)
		}
	}

	if err := x.CheckIgnorePods(); err != nil {
		return err
	}
	if x.ProbeInterval < minInterval {
		return console.Usagef("--probe-interval %v; want %v or more", x.ProbeInterval, minInterval)
	}

	_, err := x.list.resolve(release.Current())
	return err
}

func addTerraformFlags(cmd *cobra.Command, t *runner.Terraform) {
	f := cmd.Flags()
	f.StringVar(&t.Binary, terraformFlag, "", "the terraform or tofu `binary` with which muster plans and applies each step, on AWS (default: muster prints the commands, and waits)")
	f.StringVar(&t.Root, "terraform-root", "", "`directory` of the root module, in which Terraform runs (default: --target-dir)")
	f.StringVar(&t.Module, "terraform-module", "", "`address` of the module whose source is --target-dir, such as module.kops (default: it is the root module)")
}
