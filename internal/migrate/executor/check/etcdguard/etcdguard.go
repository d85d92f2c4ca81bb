// Package etcdguard keeps a run from losing etcd's data. It refuses an update or a new control-plane node that would give etcd other
// data, and it keeps the version on the volumes one that every control-plane node can start, during a migration and after its rollback.
// Package etcdpin says why that takes a pin in the spec.
//
// The volumes cannot be read from outside. The version is derived from the spec that kOps last applied, and from the versions that the
// running etcd-managers have.
//
// Two things can go unnoticed. The TLS probe of [PortForward] passes for a member that was cut off from its peers after it joined. And
// if etcd goes back to older data while Muster is not running, new writes can raise the revision to that of the [Mark].
package etcdguard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
)

// Guard guards the etcd clusters of one Kubernetes cluster.
type Guard struct {
	Store   store.Store
	Cluster string
	// Kube may be nil. The volumes are then assumed to have the version that kOps last applied.
	Kube typed.Client
}

// Etcd is an etcd cluster, such as main, and its versions.
type Etcd struct {
	Name string
	// InSpec is the version in the spec, or "". Applied is the one that kOps last asked etcd-manager for.
	InSpec, Applied string
	// OnVolumes is the newest version that its volumes can have.
	OnVolumes string
}

// Read returns the etcd clusters that kOps has applied, sorted by name.
func (g Guard) Read(ctx context.Context) (all []Etcd, _ error) {
	paths := store.Paths(g.Cluster)
	inSpec, err := g.readVersions(ctx, paths.Config())
	if err != nil {
		return nil, err
	}
	applied, err := g.readVersions(ctx, paths.CompletedSpec())
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(applied)) {
		e := Etcd{Name: name, InSpec: inSpec[name], Applied: applied[name], OnVolumes: applied[name]}
		if e.Applied == "" {
			continue
		}
		if e.InSpec != e.Applied { // then the version follows the newest node
			running, err := g.runningVersions(ctx, name)
			if err != nil {
				return nil, err
			}
			e.OnVolumes = cmp.Or(kops.NewestEtcdPatch(e.Applied, running), e.Applied)
		}
		all = append(all, e)
	}
	return all, nil
}

func (g Guard) readVersions(ctx context.Context, key string) (versions map[string]string, _ error) {
	object, err := g.Store.Get(ctx, key)
	if err == nil {
		versions, err = etcdpin.Versions(object.Data)
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("read the versions of etcd in %s: %w", store.Where(g.Store, key), err)
	}
	return versions, nil
}

// runningVersions returns the versions that any running etcd-manager of an etcd cluster can start.
func (g Guard) runningVersions(ctx context.Context, etcd string) ([]string, error) {
	if g.Kube == nil {
		return nil, nil
	}
	pods, err := g.Kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=etcd-manager-" + etcd})
	if err != nil {
		return nil, fmt.Errorf("list the pods of etcd-manager: %w", err)
	}
	text, err := json.Marshal(pods.Items)
	return kops.EtcdVersionsIn(string(text)), err
}

// Pin sets the version on the volumes in the spec of each etcd cluster that has none. It reports whether kOps has applied the result.
func (g Guard) Pin(ctx context.Context, logf func(string)) (applied bool, _ error) {
	all, err := g.Read(ctx)
	if err != nil {
		return false, err
	}
	versions := map[string]string{}
	for _, e := range all {
		versions[e.Name] = e.OnVolumes
	}
	changed, err := g.editSpec(ctx, func(config []byte) ([]byte, error) { return etcdpin.Pin(config, versions) })
	if changed {
		logf("pinned spec.etcdClusters[].version at " + strings.Join(slices.Compact(slices.Sorted(maps.Values(versions))), " and ") + ", so that a rollback can start etcd")
	}
	return !slices.ContainsFunc(all, func(e Etcd) bool { return cmp.Or(e.InSpec, e.OnVolumes) != e.Applied }), err
}

// IsPinApplied reports whether the spec that kOps last applied has what [Guard.Pin] has added.
func (g Guard) IsPinApplied(ctx context.Context) (bool, error) {
	key := store.Paths(g.Cluster).CompletedSpec()
	object, err := g.Store.Get(ctx, key)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return false, fmt.Errorf("read %s: %w", store.Where(g.Store, key), err)
	}
	return etcdpin.IsPinned(object.Data), nil
}

// Unpin removes from the spec what [Guard.Pin] has added.
func (g Guard) Unpin(ctx context.Context, logf func(string)) error {
	changed, err := g.editSpec(ctx, etcdpin.Unpin)
	if changed {
		logf("removed the pinned spec.etcdClusters[].version")
	}
	return err
}

// editSpec edits the cluster's spec with compare-and-swap. It writes nothing if the edit changes nothing. The generation stays: no node
// depends on the pin, and on OpenStack kOps would otherwise replace all of them after its removal.
func (g Guard) editSpec(ctx context.Context, edit func([]byte) ([]byte, error)) (changed bool, _ error) {
	key := store.Paths(g.Cluster).Config()
	changed, err := store.Edit(ctx, g.Store, key, edit)
	if err != nil {
		return false, fmt.Errorf("change the versions of etcd in %s: %w", store.Where(g.Store, key), err)
	}
	return changed, nil
}

// SuccessorProblem says why the next node of one of these instance groups could not start etcd; "" if each could.
func (g Guard) SuccessorProblem(ctx context.Context, groups []string) (string, error) {
	all, err := g.Read(ctx)
	if err != nil {
		return "", err
	}
	for _, e := range all {
		for _, group := range groups {
			key := store.Paths(g.Cluster).EtcdManifest(e.Name, group)
			manifest, err := g.Store.Get(ctx, key)
			if err != nil && !errors.Is(err, store.ErrNotFound) { // a group need not have a member
				return "", fmt.Errorf("read %s: %w", store.Where(g.Store, key), err)
			}
			if has := kops.EtcdVersionsIn(string(manifest.Data)); len(has) > 0 && !slices.Contains(has, e.OnVolumes) {
				return fmt.Sprintf("the volumes of etcd %s can have version %s, which a new node of %s could not start; %s", e.Name, e.OnVolumes, group, remedy), nil
			}
		}
	}
	return "", nil
}

// RestoreProblem says why the nodes of a kOps version could not start etcd; "" if nothing is known against them. It needs the API
// only if kOps has asked for a version that those nodes lack: a rollback may be how the API comes back.
func (g Guard) RestoreProblem(ctx context.Context, kopsVersion string) (string, error) {
	isTooNew := func(e Etcd) bool { return kops.LacksEtcd(kopsVersion, e.OnVolumes) }
	all, err := Guard{Store: g.Store, Cluster: g.Cluster}.Read(ctx)
	if slices.ContainsFunc(all, isTooNew) {
		all, err = g.Read(ctx)
	}
	if e, found := lists.Find(all, isTooNew); found {
		return fmt.Sprintf("the volumes of etcd %s can have version %s, which nodes of kOps %s cannot start; %s", e.Name, e.OnVolumes, kopsVersion, remedy), nil
	}
	return "", err
}

const remedy = "use a later patch of that kOps release which has this version, or complete the migration"
