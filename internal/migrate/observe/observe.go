// Package observe reads a cluster from its state store and its cloud, for audit, describe, plan and reconcile, so that they
// agree on what was observed.
//
// It evaluates nothing. What could not be read is a gap, never an empty result; only an unreadable spec is an error.
package observe

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// Cluster is a cluster as its state store and its cloud show it.
type Cluster struct {
	Spec     *cluster.Cluster
	Manifest []byte // the spec as the store has it
	Version  string // of the kOps that applied it last; empty if none has
	// Features is what Spec leaves out of Manifest.
	Features audit.Manifest
	// Configs are the node configurations in the store that could be decoded, by group.
	Configs map[string]describe.NodeConfig
	// rawConfigs are the node configurations undecoded, by group. A missing one does not exist, unless there is a gap about it.
	rawConfigs map[string][]byte
	// lastUpdate is what instances are compared with.
	lastUpdate survey.LastUpdate
	// scripts are the nodeup scripts of the groups that Karpenter manages.
	scripts map[string]nodeupScript
	// Addons are those of the bootstrap channel; nil if it could not be read.
	Addons []audit.Addon
	// channelAddons are the same in full; channelErr is why they could not be read.
	channelAddons []addons.Addon
	channelErr    error
	// upgrading is set by [Cluster.Expect].
	upgrading bool
	// Gaps is what could not be read from the store.
	Gaps []cloud.Gap

	// Cloud is nil if the cloud could not be observed; CloudError then has the reason.
	Cloud      *cloud.Observation
	CloudError error

	// Nodes holds what a running node shows of cloud-init, by instance group; see [Cluster.InspectNodes].
	Nodes map[string]cloudinit.Evidence
	// Inspection is set by [Cluster.Inspect].
	Inspection audit.Inspection
	quotas     []cloud.VCPUQuota

	store    store.Store
	provider cloud.Provider // nil unless it has answered
}

// ReadStore reads the state store. It fails if the spec cannot be read, if kOps keeps the cluster's files elsewhere, or if
// the store cannot be listed; any other unreadable object is a gap.
func ReadStore(ctx context.Context, st store.Store, name string) (*Cluster, error) {
	stored, err := store.Read(ctx, st, name)
	if err != nil {
		return nil, err
	}
	if err := stored.CheckFolder(); err != nil {
		return nil, err
	}
	c := &Cluster{Version: stored.KopsVersion, Manifest: stored.Manifest(), Configs: map[string]describe.NodeConfig{}, rawConfigs: map[string][]byte{}, store: st}
	if c.Spec, err = stored.Parse(); err != nil {
		return nil, err
	}
	if c.Features, err = audit.ReadManifest(c.Manifest); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", name, err, cloud.ErrUsage)
	}
	if err := c.readNodeConfigs(ctx, st); err != nil {
		return nil, err
	}
	if err := c.readAppliedGeneration(ctx, st); err != nil {
		return nil, err
	}
	c.readChannel(ctx, st)
	c.readKarpenterGroupNodeupScripts(ctx, st)
	return c, nil
}

// Observe reads the cluster from its cloud. It fails if the provider is misconfigured or ctx was canceled; a cloud that
// denies access or does not respond sets CloudError.
func (c *Cluster) Observe(ctx context.Context, p cloud.Provider) error {
	observation, err := p.Observe(ctx)
	if err == nil {
		observation.Images, err = c.readImagesToPin(ctx, p, observation)
	}
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case errors.Is(err, cloud.ErrUsage):
		return err
	case err != nil:
		c.Cloud, c.CloudError, c.provider = nil, err, nil
	default:
		c.SetObservation(p, observation)
	}
	return nil
}

// WhyUnobserved returns the text of CloudError; empty if that is nil.
func (c *Cluster) WhyUnobserved() string {
	if c.CloudError == nil {
		return ""
	}
	return c.CloudError.Error()
}

// SetObservation stores in c what provider p has already read from the cloud, completed from the spec and state store.
func (c *Cluster) SetObservation(p cloud.Provider, observation *cloud.Observation) {
	survey.ApplySpec(c.Spec, c.lastUpdate, observation)
	c.addKarpenterGroups(observation)
	c.Cloud, c.CloudError, c.provider = observation, nil, p
}

// concurrentReads bounds the objects that are read at a time.
const concurrentReads = 8

// readNodeConfigs reads the nodes' boot configurations. The list is complete: a group without an object has none.
func (c *Cluster) readNodeConfigs(ctx context.Context, st store.Store) error {
	keys, err := st.List(ctx, store.Paths(c.Spec.Name).NodeConfigs())
	if err != nil {
		return fmt.Errorf("list node configurations of %s: %w", c.Spec.Name, err)
	}
	keys = c.currentNodeConfigs(keys)
	objects := make([]store.Object, len(keys))
	errs := make([]error, len(keys))
	g, readCtx := errgroup.WithContext(ctx)
	g.SetLimit(concurrentReads)
	for i, key := range keys {
		g.Go(func() error {
			objects[i], errs[i] = st.Get(readCtx, key)
			return readCtx.Err()
		})
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("read node configurations of %s: %w", c.Spec.Name, err)
	}
	c.lastUpdate = survey.LastUpdate{KopsVersion: c.Version, Configs: map[string]survey.NodeConfig{}}
	for i, key := range keys {
		group := path.Base(path.Dir(key)) // igconfig/ROLE/GROUP/nodeupconfig.yaml
		if errs[i] != nil {
			c.Gaps = append(c.Gaps, cloud.Gap{What: nodeConfiguration, Subject: group, Why: errs[i].Error()})
			continue
		}
		c.rawConfigs[group] = objects[i].Data
		if config, err := describe.ReadNodeConfig(objects[i].Data); err == nil {
			c.Configs[group] = config
			c.lastUpdate.Configs[group] = survey.NodeConfig{Hash: config.Hash, Written: objects[i].Modified}
		}
	}
	return nil
}

// currentNodeConfigs returns the keys of the node configurations that the instance groups of the spec boot from. kOps never deletes one,
// so the state store also has those of deleted groups, and those that kOps 1.22 to 1.25 wrote below igconfig/master. These count only for
// a group that no later kOps has updated (v1.25.4:pkg/model/bootstrapscript.go:275, v1.26.0:pkg/apis/kops/instancegroup.go:378).
func (c *Cluster) currentNodeConfigs(stored []string) (keys []string) {
	exists := map[string]bool{}
	for _, key := range stored {
		exists[key] = true
	}
	folders := map[cluster.Role][]string{cluster.RoleControlPlane: {"control-plane", "master"}}
	for _, g := range c.Spec.Groups {
		for _, folder := range append(folders[g.Role], strings.ToLower(string(g.Role))) {
			if key := store.Paths(c.Spec.Name).NodeConfig(folder, g.Name); exists[key] {
				keys = append(keys, key)
				break
			}
		}
	}
	return keys
}

// readAppliedGeneration reads the generation of the spec that kOps last applied, which servers on OpenStack record. An edit alone makes
// none of them outdated: a new one would be no different.
func (c *Cluster) readAppliedGeneration(ctx context.Context, st store.Store) error {
	if c.lastUpdate.Generation = c.Spec.Generation; c.Spec.Cloud != cluster.OpenStack {
		return nil
	}
	key := store.Paths(c.Spec.Name).CompletedSpec()
	var completed struct{ Metadata struct{ Generation string } }
	object, err := st.Get(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = spec.Decode(object.Data, &completed)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", store.Where(st, key), err)
	}
	c.lastUpdate.Generation = completed.Metadata.Generation
	return nil
}

// MarkRestoredTo tells later observations that a rollback has restored the node configurations of an earlier time.
func (c *Cluster) MarkRestoredTo(t time.Time) { c.lastUpdate.RestoredTo = t }

// GenerationBeforeOnlyEdit returns the generation that servers on OpenStack record, if the spec has had exactly one edit since.
func (c *Cluster) GenerationBeforeOnlyEdit() (applied int64, ok bool) {
	applied, _ = strconv.ParseInt(c.lastUpdate.Generation, 10, 64) // empty means 0
	return applied, c.Spec.Generation == strconv.FormatInt(applied+1, 10)
}

// nodeConfiguration is the What of gaps about boot configurations.
const nodeConfiguration = "node configuration"

// readChannel reads the add-ons that the control plane applies.
func (c *Cluster) readChannel(ctx context.Context, st store.Store) {
	key := store.Paths(c.Spec.Name).BootstrapChannel()
	object, err := st.Get(ctx, key)
	if err == nil {
		c.channelAddons, err = addons.Parse(object.Data)
	}
	if c.channelErr = err; err != nil {
		c.Gaps = append(c.Gaps, cloud.Gap{What: "add-ons", Subject: key, Why: err.Error()})
		return
	}
	c.Addons = audit.Addons(c.channelAddons)
}

// Facts returns the spec, cloud state and join verdicts for package describe. An unreadable node config is a gap.
func (c *Cluster) Facts() describe.Facts {
	gaps := slices.Clone(c.Gaps)
	for _, g := range c.Spec.Groups {
		unreadable := func(gap cloud.Gap) bool { return gap.What == nodeConfiguration && gap.Subject == g.Name }
		if g.Role == cluster.RoleBastion || slices.ContainsFunc(gaps, unreadable) {
			continue // a bastion has none
		}
		err := errors.New("not found in the state store")
		if data, ok := c.rawConfigs[g.Name]; ok {
			_, err = describe.ReadNodeConfig(data)
		}
		if err != nil {
			gaps = append(gaps, cloud.Gap{What: nodeConfiguration, Subject: g.Name, Why: err.Error()})
		}
	}
	in := c.Audit()
	return describe.Facts{
		Spec: c.Spec, KopsVersion: c.Version, Permissions: in.Manifest.Permissions, Seen: c.Cloud, ObserveError: c.WhyUnobserved(), NodeConfigs: c.Configs,
		Verdicts: in.Verdicts(), Gaps: gaps,
	}
}

// SignOfTerraform returns why Terraform seems to manage the cluster; empty if nothing says so.
func (c *Cluster) SignOfTerraform() string { return cloud.SignOfTerraform(c.Spec, c.Cloud) }

// Audit returns what was read from the state store, cloud and nodes as input for the audit, without probe results.
func (c *Cluster) Audit() audit.Input {
	in := audit.Input{Spec: c.Spec, Manifest: c.Features, Version: c.Version, Cloud: c.Cloud, Nodes: c.Nodes, Inspection: c.Inspection, Upgrading: c.upgrading, Store: &audit.Store{
		NodeConfigs: map[string]audit.NodeConfig{}, Addons: c.Addons, Gaps: c.Gaps,
	}}
	for group, data := range c.rawConfigs {
		sum := sha256.Sum256(data)
		in.Store.NodeConfigs[group] = audit.NodeConfig{Hash: base64.StdEncoding.EncodeToString(sum[:]), Gossip: c.Configs[group].Gossip}
	}
	return in
}

// HasDNSController reports whether the channel deploys dns-controller.
func (c *Cluster) HasDNSController() cloud.Answer {
	switch {
	case c.Addons == nil:
		return cloud.Unknown
	case slices.ContainsFunc(c.Addons, func(a audit.Addon) bool { return a.Name == kops.DNSControllerAddon && !a.Empty }):
		return cloud.Yes
	}
	return cloud.No
}

// Problem returns the planning problem and the facts that it is based on. An unknown version of kOps is an error of kind
// [cloud.ErrUsage], except that a migration from one that is too old has a blocker of [CheckUpgrade].
func (c *Cluster) Problem(opts plan.Options) (plan.Problem, []plan.Fact, error) {
	if c.Cloud == nil {
		return plan.Problem{}, nil, fmt.Errorf("plan %s: cannot read its instances from the cloud: %s; for an estimate from the manifest alone, use muster plan -f", c.Spec.Name, c.WhyUnobserved())
	}
	in := c.Audit()
	if c.Version != "" {
		last, err := kops.ParseAnyRelease(c.Version)
		if last.TooNew() || !opts.LeavesGossip(in.DNSMode()) {
			_, err = kops.ParseRelease(c.Version)
		}
		if err != nil {
			return plan.Problem{}, nil, fmt.Errorf("%w: %w", err, cloud.ErrUsage)
		}
	}
	release, isKnown := c.release(in)
	opts.Assumed, opts.Nodes, opts.PreviousKops = !isKnown, c.Nodes, c.Version
	stored := c.stored()
	problem, err := problem.FromObservation(c.Spec, release, stored, c.Cloud, opts)
	if err != nil {
		return problem, nil, err
	}
	problem.PreviousKops = c.Version
	c.recordRoom(&problem)
	problem.OwnCloudController = kops.InitializesNoNode(c.Spec.Cloud, c.Version) && c.Features.Spec.Cluster.At("cloudControllerManager", "image").IsSet()
	if len(problem.Groups) == 0 {
		return problem, nil, errors.New("no instance group of the cluster was found in the cloud")
	}
	if len(problem.Blocked) == 0 && problem.Endpoints == plan.Balancer && problem.To != cluster.Gossip {
		problem.Blocked = in.TLSTerminatingListeners()
	}
	if problem.To == cluster.Gossip && problem.From != cluster.Gossip && problem.Via != plan.Lab {
		problem.Blocked = append(problem.Blocked, in.RouteBlockersOfGossip()...)
	}
	return problem, plan.Facts(c.Spec.Name, c.Manifest, c.Version, stored, c.Cloud), nil
}

// Deregisterer returns what takes a machine out of its load balancers outside AWS; nil if the cloud cannot, or the cluster has none.
func (c *Cluster) Deregisterer() cloud.Deregisterer {
	if d, ok := c.provider.(cloud.Deregisterer); ok && c.Spec.GetsBalancer() {
		return d
	}
	return nil
}
