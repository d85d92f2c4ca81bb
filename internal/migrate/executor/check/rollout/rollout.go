// Package rollout waits until the control plane has applied the add-ons in the state store, and finishes the rollouts of their
// Deployments that cannot finish by themselves. It also follows the rollouts of critical DaemonSets, such as the CNI's.
//
// Nodes must not be replaced before the add-ons are applied. An add-on with needsRollingUpdate, such as Cilium, marks every Node that exists when it is
// applied for another replacement (v1.36.2:channels/pkg/channels/addon.go, AddNeedsUpdateLabel). And a critical pod that stays Pending
// fails the cluster's validation.
package rollout

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

const (
	// Timeout bounds the wait for an add-on that marks Nodes or is recreated. The control plane applies add-ons once a minute, and records
	// one only when its objects are healthy.
	Timeout = 15 * time.Minute
	// Patience bounds the wait for everything else. Such an add-on may have been unhealthy before, and validation judges its pods.
	Patience = 3 * time.Minute

	requestTimeout = time.Minute
)

// Addons are the add-ons of a cluster. Fields without a default are required.
type Addons struct {
	Store   store.Store
	Cluster string
	Kube    typed.Client
	// Poll is the interval between observations.
	Poll time.Duration
	// Optional means that no add-on is worth an error. A rollback sets it: the nodes that it replaces may be why an add-on is unhealthy.
	// Default false.
	Optional bool
	// FirstNodesSuffice means that [Addons.Await] waits for the rollout of a DaemonSet only until [DaemonSet.HasWorked]. The caller then has
	// to follow it. Default false.
	FirstNodesSuffice bool
}

// Await returns when the add-ons are applied and rolled out. It gives up on those that new nodes do not depend on, and logs that. Its
// time counts from the last progress of a critical DaemonSet, and a rollout that has stalled is left to the cluster's validation.
func (a Addons) Await(ctx context.Context, logf func(string)) error {
	var daemonSets Tracker
	logged := ""

	for since := time.Now(); ; {
		pending, required, err := a.advance(ctx, logf)
		var goingOn []DaemonSet
		if err == nil {
			for _, d := range a.rollingDaemonSets(ctx, &daemonSets) {
				if a.FirstNodesSuffice && d.HasWorked {
					goingOn = append(goingOn, d)
					continue
				}
				if d.IsAdvancing() || pending == "" {
					pending = d.String() + " " + d.Progress()
				}
				if d.Advanced.After(since) {
					since = d.Advanced
				}
			}
		}

		switch waited := time.Since(since); {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case pending == "":
			for _, d := range goingOn {
				logf(fmt.Sprintf("%s has worked on its first nodes (%s), so workers are replaced while it rolls out", d, d.describeCount()))
			}
			return nil
		case retry.IsPermanent(err) && !a.Optional:
			return fmt.Errorf("wait for the add-ons: %w", err)
		case waited >= Timeout:
			return fmt.Errorf("%s after %s, so new nodes might fail or have to be replaced again; see: muster explain MU754", pending, humanize.Duration(Timeout))
		case waited >= Patience && (a.Optional || !required), retry.IsPermanent(err):
			logf("continuing, although " + pending)
			return nil
		case pending != logged:
			logf("waiting: " + pending)
			logged = pending
		}
		select {
		case <-time.After(a.Poll):
		case <-ctx.Done():
		}
	}
}

// rollingDaemonSets returns the rollouts in kube-system. If they cannot be read, it leaves them to the cluster's validation.
func (a Addons) rollingDaemonSets(ctx context.Context, t *Tracker) []DaemonSet {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	sets, _ := t.Observe(ctx, a.Kube, metav1.NamespaceSystem)
	return sets
}

// HasApplied reports whether the control plane has recorded today's manifest of an add-on, after which it does not apply that again. It
// helps an add-on that is stuck, as [Addons.Await] does.
func (a Addons) HasApplied(ctx context.Context, name string, logf func(string)) (bool, error) {
	channel, err := a.channel(ctx)
	if err != nil {
		return false, err
	}
	unapplied, err := a.unappliedOf(ctx, channel)
	if err != nil {
		return false, err
	}

	if !slices.ContainsFunc(unapplied, func(addon addons.Addon) bool { return addon.Name == name }) {
		return true, nil
	}
	if err := a.deleteWorkloadsWithOtherSelectors(ctx, unapplied, logf); err != nil {
		return false, err
	}
	_, err = a.advanceDeployments(ctx, logf) // kOps may not record an add-on whose rollout is stuck
	return false, err
}

// advance observes once, and helps rollouts that are stuck. It describes the most important thing that is pending, or returns "".
// The error is the cause if something required is unknown.
func (a Addons) advance(ctx context.Context, logf func(string)) (pending string, required bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	unapplied, err := a.channel(ctx)
	if err == nil {
		unapplied, err = a.unappliedOf(ctx, unapplied)
	}
	if err != nil {
		return "it is unknown whether the add-ons are applied: " + humanize.Line(err.Error()), true, err
	}
	if err := a.deleteWorkloadsWithOtherSelectors(ctx, unapplied, logf); err != nil {
		return "could not " + humanize.Line(err.Error()), true, err
	}
	if pending, err = a.advanceDeployments(ctx, logf); err != nil {
		pending = "it is unknown whether the add-ons are rolled out: " + humanize.Line(err.Error())
	}
	for _, addon := range unapplied {
		if !required {
			pending, required = "the control plane has not applied the add-on "+humanize.Line(addon.Name), addon.NeedsRollingUpdate != "" || kops.ChangesSelectors(addon.Name)
		}
	}
	return pending, required, nil
}

// channel returns the add-ons in the state store.
func (a Addons) channel(ctx context.Context) ([]addons.Addon, error) {
	object, err := a.Store.Get(ctx, store.Paths(a.Cluster).BootstrapChannel())
	if err != nil {
		return nil, err
	}
	return addons.Parse(object.Data)
}

// unappliedOf returns the installed add-ons whose manifest has changed (v1.36.2:channels/pkg/channels/channel_version.go:118). A first
// installation marks no Node, and replaces no pod.
func (a Addons) unappliedOf(ctx context.Context, channel []addons.Addon) (all []addons.Addon, _ error) {
	data, err := a.Kube.CoreV1().RESTClient().Get().Resource("namespaces").Name(metav1.NamespaceSystem).SetHeader("Accept", "application/json").DoRaw(ctx)
	var namespace metav1.PartialObjectMetadata
	if err == nil {
		err = json.Unmarshal(data, &namespace)
	}
	if err != nil {
		return nil, fmt.Errorf("read the namespace %s: %w", metav1.NamespaceSystem, err)
	}
	for _, addon := range channel {
		var applied struct{ ManifestHash string }
		installed := json.Unmarshal([]byte(namespace.Annotations[addon.Annotation()]), &applied) == nil
		// dns-controller has checks of its own, and is never healthy on a control plane without gossip.
		if installed && applied.ManifestHash != addon.Hash && addon.Name != kops.DNSControllerAddon {
			all = append(all, addon)
		}
	}
	return all, nil
}
