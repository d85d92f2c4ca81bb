// Package fault injects failures into a lab, and repairs them as the cloud or an operator would. It does not measure
// their effect on the nodes.
package fault

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/timing"
)

// Lab is the lab that faults are injected into.
type Lab interface {
	PowerOff(ctx context.Context, node string) error
	PowerOn(ctx context.Context, node string) error
	Reboot(ctx context.Context, node string, away time.Duration) error
	ChangeAddress(ctx context.Context, node string) error
	StopLoadBalancer(ctx context.Context) error
	StartLoadBalancer(ctx context.Context) error
	SplitMesh(ctx context.Context, nodes ...string) (heal func(context.Context) error, err error)
	Replace(ctx context.Context, node string, flaw lab.BootFailure) error
}

// repairDelay is the time until a fault is repaired, as the cloud or a person
// would.
const repairDelay = 10 * time.Second

// timeout bounds causing a fault, and repairing it.
const timeout = time.Minute

// Kind is a kind of fault.
type Kind struct {
	Name     string
	What     string
	kopsOnly bool // needs workers that are kOps nodes
	// target picks the node to inject into; moving is the node that the current action replaces. It returns "" if the
	// fault concerns no node.
	target func(layout lab.Layout, moving string) string
	// inject causes the fault and returns once it is complete; repair undoes it, repairDelay later. A nil repair means
	// that there is nothing to undo.
	inject func(ctx context.Context, s Lab, layout lab.Layout, target string) (repair func(context.Context) error, err error)
}

func targetFirstControlPlaneNode(layout lab.Layout, _ string) (node string) {
	return layout.ControlPlane()[0].Name
}
func targetReplacedNode(_ lab.Layout, node string) string { return node }
func noTarget(lab.Layout, string) (node string)           { return "" }

// targetOtherWorker returns the name of a worker other than moving, the one being replaced, if there is another.
func targetOtherWorker(layout lab.Layout, moving string) string {
	workers := layout.Workers()
	i := slices.IndexFunc(workers, func(n lab.Node) bool { return n.Name != moving })
	return workers[max(i, 0)].Name
}

// Kinds are the kinds of faults that --fault accepts.
var Kinds = []Kind{
	{
		Name:   "control-plane-killed",
		What:   fmt.Sprintf("a control-plane node is killed, and comes back after %s", humanize.Duration(repairDelay)),
		target: targetFirstControlPlaneNode,
		inject: func(ctx context.Context, s Lab, _ lab.Layout, target string) (func(context.Context) error, error) {
			return func(ctx context.Context) error { return s.PowerOn(ctx, target) }, s.PowerOff(ctx, target)
		},
	},
	{
		Name:   "control-plane-address",
		What:   "a control-plane node is replaced by one with a different IP address",
		target: targetFirstControlPlaneNode,
		inject: func(ctx context.Context, s Lab, _ lab.Layout, target string) (func(context.Context) error, error) {
			return nil, s.ChangeAddress(ctx, target)
		},
	},
	{
		Name:   "load-balancer-gone",
		What:   fmt.Sprintf("the load balancer is unavailable for %s", humanize.Duration(repairDelay)),
		target: noTarget,
		inject: func(ctx context.Context, s Lab, _ lab.Layout, _ string) (func(context.Context) error, error) {
			return s.StartLoadBalancer, s.StopLoadBalancer(ctx)
		},
	},
	{
		Name:   "worker-rebooted",
		What:   "a worker reboots",
		target: targetReplacedNode,
		inject: func(ctx context.Context, s Lab, _ lab.Layout, target string) (func(context.Context) error, error) {
			return nil, s.Reboot(ctx, target, lab.RebootTime)
		},
	},
	{
		Name:     "worker-replaced",
		What:     "a worker is lost, and autoscaling replaces it",
		kopsOnly: true,
		target:   targetOtherWorker,
		inject: func(ctx context.Context, s Lab, _ lab.Layout, target string) (func(context.Context) error, error) {
			return nil, s.Replace(ctx, target, lab.NoBootFailure)
		},
	},
	{
		Name:   "overlay-partition",
		What:   fmt.Sprintf("one control-plane node and half of the workers are cut off from the gossip mesh for %s", humanize.Duration(repairDelay)),
		target: targetFirstControlPlaneNode,
		inject: func(ctx context.Context, s Lab, layout lab.Layout, target string) (func(context.Context) error, error) {
			workers := layout.Workers()
			cut := []string{target}
			for _, w := range workers[:len(workers)/2] {
				cut = append(cut, w.Name)
			}
			return s.SplitMesh(ctx, cut...)
		},
	},
}

// Names returns the names of all faults that can be injected into a lab.
func Names() []string {
	return lists.Map(Kinds, func(k Kind) string { return k.Name })
}

// Find returns the injectable fault with the given name, or a [*lab.UsageError] that lists all names.
func Find(name string) (Kind, error) {
	if i := slices.Index(Names(), name); i >= 0 {
		return Kinds[i], nil
	}
	return Kind{}, &lab.UsageError{Err: fmt.Errorf("unknown fault %q; use one of %s", name, strings.Join(Names(), ", "))}
}

// CheckApplicable returns why the fault cannot happen in a lab; nil if it can.
func (k Kind) CheckApplicable(cfg lab.Config) error {
	switch {
	case k.Name == "load-balancer-gone" && cfg.Cluster.API.LoadBalancer == nil:
		return fmt.Errorf("cluster %s has no load balancer", cfg.Cluster.Name)
	case k.kopsOnly && !cfg.Kops:
		return fmt.Errorf("this fault is not available if workers run Muster's daemons, as those of %s do here; use it in a rehearsal without --via lab or --endpoints list", cfg.Cluster.Name)
	}
	return nil
}

// An Injection is one occurrence of a fault.
type Injection struct {
	Kind
	Target string // the node; empty if it concerns none
	// Began and Complete are the start and the end of injecting the fault. No balancer can save probes that are in
	// flight then, because they have reached a server that is gone.
	Began, Complete time.Time

	layout lab.Layout
}

// Prepare picks the node that the fault will hit while worker moving is replaced; empty means the first worker.
func (k Kind) Prepare(layout lab.Layout, moving string) *Injection {
	return &Injection{Kind: k, Target: k.target(layout, cmp.Or(moving, layout.Workers()[0].Name)), layout: layout}
}

// Describe returns what a fault does, with the node that it hits if there is one.
func Describe(what, target string) string {
	if target == "" {
		return what
	}
	return what + " (" + target + ")"
}

// Run causes the fault, and repairs it after a while or when ctx ends.
func (s *Injection) Run(ctx context.Context, l Lab, logf func(string)) error {
	logf("injecting a fault: " + Describe(s.What, s.Target))
	injecting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s.Began = time.Now()
	repair, err := s.inject(injecting, l, s.layout, s.Target)
	s.Complete = time.Now()
	if err != nil || repair == nil {
		return err
	}
	_ = timing.Sleep(ctx, repairDelay) // the repair is due either way
	repairing, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if err := repair(repairing); err != nil {
		return err
	}
	logf("the injected fault has ended")
	return nil
}
