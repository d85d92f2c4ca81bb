package step

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/audit/probe"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/executor/check/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/shell"
)

// Machines replaces instances. Its methods are idempotent.
type Machines interface {
	// Detach removes an instance from its group, which then launches a replacement.
	Detach(ctx context.Context, id string) error
	// UndoSurge attaches the instances in old again and terminates those in remove, each only if confirm allows it.
	UndoSurge(ctx context.Context, group string, old, remove []string, confirm func(ctx context.Context, id string) (bool, error)) error
	// RestoreSize gives a group its former size after an interrupted UndoSurge, for which it may detach old instances.
	RestoreSize(ctx context.Context, group string, old []string) error
	// Deregister returns when no load balancer sends traffic to the instance.
	Deregister(ctx context.Context, id string) error
	// Register undoes a Deregister.
	Register(ctx context.Context, id string) error
	// Terminate terminates an instance; its group, if it has one, starts another.
	Terminate(ctx context.Context, id string) error
	// StopTraffic is Deregister without the wait.
	StopTraffic(ctx context.Context, id string) error
	// Enlarge makes a group launch one instance more, and Shrink restores its size.
	Enlarge(ctx context.Context, group string) error
	Shrink(ctx context.Context, group string) error
	// TightenHealthCheck makes the API's target groups of a group fail an API server without etcd, until RestoreHealthCheck.
	TightenHealthCheck(ctx context.Context, group string) error
	RestoreHealthCheck(ctx context.Context, group string) error
	// IsCrossZone reports whether each address of the load balancer with an ID sends to the targets of all zones.
	IsCrossZone(ctx context.Context, balancer string) (bool, error)
	// Withhold is StopTraffic, except where a health check has the same effect. It reports whether the instance has left a target group
	// of the API.
	Withhold(ctx context.Context, id string) (leftAPI bool, _ error)
	// Retire terminates an instance of an enlarged group, which launches no other.
	Retire(ctx context.Context, group, id string) error
	// AddReplacement makes a group launch the replacement of an old instance, which stays in the group and its load balancers.
	// RemoveSurplus restores the group's size, and detaches surplus for that: one of the two, or none if it is empty.
	AddReplacement(ctx context.Context, group, old string) error
	RemoveSurplus(ctx context.Context, group, old, surplus string) error
	// TerminateSurplus is RemoveSurplus, and terminates the replacement.
	TerminateSurplus(ctx context.Context, group, old, surplus string) error
	// TargetsOfGroup returns the targets of a group's load balancers, and TargetsBehind those of the load balancer with a DNS name.
	TargetsOfGroup(ctx context.Context, group string) ([]cloud.TargetGroup, error)
	TargetsBehind(ctx context.Context, dnsName string) ([]cloud.TargetGroup, error)
	observe.Diagnostics
}

// Infrastructure changes everything but instances. Its methods are idempotent.
type Infrastructure interface {
	// Expose adds the workers' ports to the NLB, and turns cross-zone load balancing on. That has to stay on for as long as the NLB has
	// their listeners, whose targets may be unhealthy. AWS would otherwise publish the addresses of zones without a control-plane node.
	Expose(ctx context.Context, want cloud.Exposure) error
	// ReadAccess returns what Unexpose and DeleteNewBalancer restore, which undo Expose and the creation of an NLB.
	ReadAccess(ctx context.Context, want cloud.Exposure) (cloud.APIAccess, error)
	Unexpose(ctx context.Context, want cloud.Exposure, before cloud.APIAccess) error
	DeleteNewBalancer(ctx context.Context, want cloud.Exposure, before cloud.APIAccess) error
	PutPolicy(ctx context.Context, role, name, document string) error
	DeletePolicy(ctx context.Context, role, name string) error
	DropVersions(ctx context.Context, template, keep string) (dropped int, err error)
	// RevertTemplate deletes the later versions of a group's launch template, if the latest equals to and all were created since a time.
	RevertTemplate(ctx context.Context, group, to string, since time.Time) error
	// SetInstanceLifetime sets the maximum instance lifetime of an Auto Scaling group.
	SetInstanceLifetime(ctx context.Context, group string, lifetime time.Duration) error
	// DetachBalancer detaches the target groups of the API's NLB from the cluster's Auto Scaling groups, and DetachClassic a Classic
	// Load Balancer.
	DetachBalancer(ctx context.Context, id string) error
	DetachClassic(ctx context.Context, name string) error
	// Reattach undoes either.
	Reattach(ctx context.Context, lb cloud.LoadBalancer) error
	DeleteClassic(ctx context.Context, name string) error
	ClassicConnections(ctx context.Context, name string, since time.Time) (cloud.Connections, error)
	// RecordsTo returns the names of the account's DNS records that lead to a DNS name, each with its TTL.
	RecordsTo(ctx context.Context, dnsName string) (map[string]time.Duration, error)
}

// Config is the plan, the cluster and the tools that steps work with.
type Config struct {
	// Problem is the problem that the plan solves. Required.
	Problem plan.Problem
	// Steps are the IDs of the plan's steps, in order. Without them a dry run describes each step as if it were the first.
	Steps []plan.StepID
	// Shell is how suggested commands reach the cluster. Every update has its LifecycleOverrides. Default: by its name alone.
	Shell shell.Target
	// Store is the cluster's state store. Required.
	Store store.Store
	// Provider observes the cloud. Required.
	Provider cloud.Provider
	// Kube is the cluster's API. Required for every step that touches nodes.
	Kube typed.Client
	// Route is that of Kube and of all other requests to the API. If it is nil, requests keep their address when a load balancer goes.
	Route *kube.Route
	// Resolver looks up the operator's names for the API. If it is nil, it is unknown where they lead.
	Resolver probe.Resolver
	// Kops runs the operator's kOps binary. If nil, a pass that needs it does not start, and NoKops gives the reason.
	Kops   *kopsbin.Kops
	NoKops error
	// OldKops runs the kOps that created the cluster. If nil, a pass that restores that version's configuration does
	// not start.
	OldKops *kopsbin.Kops
	// Run is the run's ID, below which it stores what the operator was shown.
	Run string
	// AllowedChanges are the resources, as TYPE/NAME, that an update may change although the operator was not shown that.
	AllowedChanges []string
	// NewCredentials looks up the credentials that the operator wants kOps to copy into the cluster; nil if none.
	NewCredentials func(variable string) string
	// Began is when the run was first started; zero if that is now.
	Began time.Time
	// Machines and Infrastructure change AWS. Both nil on other clouds, where kOps replaces machines.
	Machines       Machines
	Infrastructure Infrastructure
	// Controllers probes kops-controller on control-plane nodes older than kOps 1.36, which fail the load balancer's
	// health check. If nil, only that health check counts, and such a gossip cluster cannot pass the step that exposes
	// port 3988.
	Controllers controllerprobe.Prober
	// JoinWithin bounds how long a new node, or the cluster, may fail validation. Default
	// 15 minutes, as in kOps. If too short, a slow image stops the run; if too long, a
	// broken template is noticed late.
	JoinWithin time.Duration
	// Poll is the interval between observations. Default 5 seconds, or [kops.Facts.Poll].
	Poll time.Duration
	// MaxOutage is how long the API must fail before it counts as down. Default 25 seconds. APIDown means that it is known to be down.
	MaxOutage time.Duration
	APIDown   bool
}

// Validate returns what is missing from the configuration.
func (c Config) Validate() error {
	var errs []error
	need := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New(what))
		}
	}
	need(c.Problem.Cluster != "", "no plan")
	need(c.Store != nil, "no state store")
	need(c.Provider != nil, "no cloud")
	need((c.Machines == nil) == (c.Infrastructure == nil), "Machines and Infrastructure must both be set, or both be nil")
	return errors.Join(errs...)
}
