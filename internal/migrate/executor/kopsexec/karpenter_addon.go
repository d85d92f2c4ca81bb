package kopsexec

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// kOps 1.36 generates an EC2NodeClass and a NodePool only for the instance groups that an update is limited to
// (v1.36.2:upup/pkg/fi/cloudup/template_functions_karpenter.go:174, apply_cluster.go:421), and prunes all others that have its
// labels (bootstrapchannelbuilder/pruning.go:63). An update of the control plane would thus delete a NodePool, and with it all
// its nodes at once. So the objects lose one of the labels first. kOps's next update of the workers puts it back.

const managedByLabel = "app.kubernetes.io/managed-by"

// addonTimeout bounds the wait for the control plane to apply an add-on, whose Deployment has to become available.
const addonTimeout = 15 * time.Minute

// withGeneratedObjectsKept makes an update of the control plane exempt kOps's own Karpenter objects from pruning first.
func (e *Executor) withGeneratedObjectsKept(actions []reconcile.Action, s plan.Planned) []reconcile.Action {
	if s.Reverts && (e.OldKops == nil || !generatesKarpenterObjects(e.OldKops.Version)) {
		return actions
	}
	for n := range actions {
		a, runKops := &actions[n], actions[n].Do
		if a.ID != "update" && a.ID != "restore" {
			continue
		}
		a.Timeout += addonTimeout + karpenterTimeout
		a.Do = func(ctx context.Context, logf func(string)) error {
			switch err := e.exemptGeneratedKarpenterObjectsFromPruning(ctx, s, logf); {
			case err != nil && !s.Reverts:
				return err
			case err != nil: // the control plane may be down, and this is how it comes back
				logf("kOps may prune its NodePools: " + humanize.Line(err.Error()))
			}
			return runKops(ctx, logf)
		}
	}
	return actions
}

// generatesKarpenterObjects reports whether a kOps version creates NodePools and EC2NodeClasses; true if unparsable.
func generatesKarpenterObjects(kopsVersion string) bool {
	release, err := kops.ParseRelease(kopsVersion)
	return err != nil || release.Has(kops.KarpenterObjects)
}

func (e *Executor) exemptGeneratedKarpenterObjectsFromPruning(ctx context.Context, s plan.Planned, logf func(string)) error {
	if !s.Reverts {
		if err := e.awaitKarpenterAddon(ctx); err != nil {
			return err
		}
	}
	unlabel := map[string]any{"metadata": map[string]any{"labels": map[string]any{managedByLabel: nil}}}
	return e.eachKarpenterGroup(ctx, "exempt Karpenter's objects from pruning", func(ctx context.Context, g karpenterGroup) error {
		keep := func(collection, kind string, m karpenter.Metadata) error {
			if !m.Generated() || m.Labels[managedByLabel] == "" {
				return nil
			}
			logf(fmt.Sprintf("removing the label %s from %s %s, which kOps would prune", managedByLabel, kind, m.Name))
			return e.patchKubeObject(ctx, collection, m.Name, unlabel)
		}
		for _, p := range g.Pools {
			if err := keep(karpenter.NodePoolsPath, "NodePool", p.Metadata); err != nil {
				return err
			}
		}
		for _, c := range g.Classes {
			if err := keep(karpenter.NodeClassesPath, "EC2NodeClass", c.Metadata); err != nil {
				return err
			}
		}
		return nil
	})
}

// awaitKarpenterAddon waits until the control plane has applied the state store's Karpenter add-on. Until then it would
// restore the label by which kOps prunes (v1.36.2:channels/pkg/channels/channel_version.go:118).
func (e *Executor) awaitKarpenterAddon(ctx context.Context) error {
	if e.Kube == nil {
		return errNoKube
	}
	ctx, cancel := context.WithTimeout(ctx, addonTimeout)
	defer cancel()
	return e.pollUntilDone(ctx, "wait for the add-on "+karpenter.Addon, func(ctx context.Context) (string, error) {
		want, err := e.karpenterAddonHash(ctx)
		if err != nil || want == "" {
			return "", err
		}
		var namespace struct{ Metadata karpenter.Metadata }
		if err := e.getKubeObject(ctx, "/api/v1/namespaces/kube-system", &namespace); err != nil {
			return "", err
		}
		var applied struct{ ManifestHash string }
		if json.Unmarshal([]byte(namespace.Metadata.Annotations["addons.k8s.io/"+karpenter.Addon]), &applied) != nil || applied.ManifestHash != want {
			return "the control plane has not applied the add-on, or one of its objects is not Ready; see kubectl -n kube-system get deployment/karpenter,ec2nodeclasses,nodepools", nil
		}
		return "", nil
	})
}

// karpenterAddonHash returns the hash of the add-on's manifest in the state store; empty if the cluster does not have it.
func (e *Executor) karpenterAddonHash(ctx context.Context) (string, error) {
	object, err := e.Store.Get(ctx, store.Paths(e.Problem.Cluster).BootstrapChannel())
	if err != nil {
		return "", err
	}
	var channel struct {
		Spec struct {
			Addons []struct {
				Name string
				Hash string `yaml:"manifestHash"`
			}
		}
	}
	if err := yaml.Unmarshal(object.Data, &channel); err != nil {
		return "", fmt.Errorf("read the bootstrap channel: %w", err)
	}
	for _, addon := range channel.Spec.Addons {
		if addon.Name == karpenter.Addon {
			return addon.Hash, nil
		}
	}
	return "", nil
}

// unwantedGenerated returns the names of kOps's own objects that a rollback to before 1.36 deletes, because that kOps does not
// prune them. A NodePool that has nodes stays, with its class: deleting it would drain them all at once.
func (g karpenterGroup) unwantedGenerated(rollback bool) (pools, classes []string) {
	if !rollback || g.Template.Boot == nil || generatesKarpenterObjects(g.Template.Boot.KopsVersion) {
		return nil, nil
	}
	var left karpenter.Objects
	for _, p := range g.Pools {
		switch {
		case !p.Generated() || g.HasClaims(p):
			left.Pools = append(left.Pools, p)
		case p.DeletionTimestamp == "":
			pools = append(pools, p.Name)
		}
	}
	// Objects that the operator has handed over to kOps are the only ones of their group.
	if !slices.ContainsFunc(left.Pools, func(p karpenter.NodePool) bool { return !p.Generated() }) {
		return nil, nil
	}
	for _, c := range g.Classes {
		if c.Generated() && c.DeletionTimestamp == "" && !left.InUse(c) {
			classes = append(classes, c.Name)
		}
	}
	return pools, classes
}

func (e *Executor) deleteKopsKarpenterObjectsOnRollback(ctx context.Context, g karpenterGroup, rollback bool, logf func(string)) error {
	pools, classes := g.unwantedGenerated(rollback)
	for _, name := range pools {
		if err := e.deleteKubeObject(ctx, karpenter.NodePoolsPath, name); err != nil {
			return err
		}
		logf("deleted NodePool " + name + ", which kOps 1.36 had generated")
	}
	for _, name := range classes {
		if err := e.deleteKubeObject(ctx, karpenter.NodeClassesPath, name); err != nil {
			return err
		}
		logf("deleted EC2NodeClass " + name + ", which kOps 1.36 had generated")
	}
	return nil
}
