package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

const (
	clusterName = "atlas.k8s.local"
	bucket      = "kops-state"
	stateURL    = "memory://" + bucket
	workerGroup = "nodes"

	// Somebody has enlarged the Auto Scaling group by hand.
	workers, workersInSpec = 3, 2
)

// The versions of kOps before and after the migration.
var oldVersion, newVersion = kops.LastGossipOnlyRelease.LatestVersion(), kops.MigrationRelease.LatestVersion()

// The simulation's delays are round figures, not measurements.
const (
	updateTime = 45 * time.Second
	bootTime   = 90 * time.Second
	startTime  = 15 * time.Second // of a pod
)

var (
	etcdClusters = []string{"main", "events"}
	etcdMembers  = []string{"a", "b", "c"}
)

// specs has the cluster's spec and instance groups, as they are in a state store.
//
//go:embed atlas
var specs embed.FS

// A simulation is a cluster that kOps 1.35 has created with gossip, with three control-plane nodes and three workers.
type simulation struct {
	store  *mem.Store
	aws    kopstest.FakeAWS
	api    *kubetest.Server
	apps   *workloadtest.Cluster // stands in front of api
	booter *kopstest.Booter
	// imageIsLost keeps the colleague from pushing the image again.
	imageIsLost atomic.Bool
}

// newSimulation creates the cluster, and runs its nodes until ctx ends.
func newSimulation(ctx context.Context, t *testing.T) (*simulation, error) {
	st := &mem.Store{Name: bucket}
	s := &simulation{store: st, aws: kopstest.FakeAWS{Store: st}, api: kubetest.New()}
	s.booter = &kopstest.Booter{Cluster: clusterName, Store: st, Provider: s.aws, Kube: s.api.Client(t), Every: 10 * time.Second, NoWebPods: true, EditNode: describeNode}
	if err := errors.Join(s.storeSpecs(ctx), s.createCloud(ctx), s.backUpEtcd(ctx), s.booter.DeployCoreDNS(ctx)); err != nil {
		return nil, fmt.Errorf("create the simulated cluster: %w", err)
	}
	s.api.Mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"gitVersion":"v1.34.2"}`) })
	s.api.Mux.HandleFunc("GET /api/v1/nodes/{name}/proxy/logs/cloud-init.log", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "Configuration option 'manage_etc_hosts' is not set, not managing /etc/hosts in module update_etc_hosts") // cloudinit/testdata/unset.log
	})
	s.api.Mux.HandleFunc("GET /api/v1/namespaces/kube-system/services", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"items":[]}`) })
	go s.booter.Run(ctx)
	if err := s.booter.Settled(ctx); err != nil {
		return nil, err
	}
	s.delayBoots()
	s.apps = workloadtest.Start(s.api, 1, applications...)
	go s.pushTheImageAgain(ctx)
	return s, nil
}

func (s *simulation) write(ctx context.Context, key string, data []byte) error {
	_, err := s.store.Put(ctx, path.Join(clusterName, key), data, store.Any)
	return err
}

func (s *simulation) storeSpecs(ctx context.Context) error {
	return fs.WalkDir(specs, "atlas", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := specs.ReadFile(name)
		return errors.Join(err, s.write(ctx, strings.TrimPrefix(name, "atlas/"), data))
	})
}

// backUpEtcd writes what etcd-manager leaves in the state store. The booter takes the later backups.
func (s *simulation) backUpEtcd(ctx context.Context) (err error) {
	backup := time.Now().UTC().Format(time.RFC3339) + "-000001/_etcd_backup.meta"
	for _, etcd := range etcdClusters {
		for _, object := range []string{"control/etcd-cluster-created", backup} {
			err = errors.Join(err, s.write(ctx, path.Join("backups/etcd", etcd, object), []byte("{}")))
		}
	}
	return err
}

// createCloud creates the cluster's resources, has kOps 1.35 render its launch templates, and launches its instances.
func (s *simulation) createCloud(ctx context.Context) error {
	const balancer = "api-atlas"
	state := kopstest.FakeState{
		Cluster:   clusterName,
		Balancers: []kopstest.FakeBalancer{{Name: balancer, Class: "network", Ports: []int{443}, Addrs: []netip.Addr{netip.MustParseAddr(awstest.BalancerAddress)}}},
		Roles: []cloud.Role{
			{Name: "masters." + clusterName, Roles: []cluster.Role{cluster.RoleControlPlane}, Kind: cloud.KindPolicy, Policies: map[string]string{}},
			{Name: "nodes." + clusterName, Roles: []cluster.Role{cluster.RoleNode}, Kind: cloud.KindPolicy, Policies: map[string]string{}},
		},
	}
	for _, member := range etcdMembers {
		name := "control-plane-" + member
		state.Groups = append(state.Groups, kopstest.FakeGroup{Name: name, ID: name + ".masters." + clusterName, Role: cluster.RoleControlPlane, Balancers: []string{balancer}})
		for _, etcd := range etcdClusters {
			state.Volumes = append(state.Volumes, cloud.EtcdVolume{ID: "vol-" + etcd + "-" + member, Name: member + ".etcd-" + etcd + "." + clusterName, Etcd: etcd, Member: member})
		}
	}
	state.Groups = append(state.Groups, kopstest.FakeGroup{Name: workerGroup, ID: workerGroup + "." + clusterName, Role: cluster.RoleNode})
	for i, g := range state.Groups { // version 0 is a placeholder, which kOps's first version replaces
		boot := awstest.UserData{Cluster: clusterName, State: bucket + "/" + clusterName, Release: oldVersion, Group: g.Name, Role: string(g.Role)}
		state.Groups[i].Versions = []string{boot.String()}
	}
	err := errors.Join(s.aws.Put(ctx, state), s.update(ctx, oldVersion), s.aws.Change(ctx, func(state *kopstest.FakeState) error {
		for i, g := range state.Groups {
			state.Groups[i].First, state.Groups[i].Versions = 1, g.Versions[1:]
		}
		return nil
	}))
	for _, member := range etcdMembers {
		err = errors.Join(err, s.aws.Resize(ctx, "control-plane-"+member, 1))
	}
	return errors.Join(err, s.aws.Resize(ctx, workerGroup, workers))
}

// kops returns the simulated kOps of a version.
func (s *simulation) kops(version string) kopstest.Kops {
	return kopstest.Kops{Version: version, Store: s.store, PreviewsSizes: true, Open: func(context.Context, string) (kopstest.Site, error) { return s.aws, nil }}
}

// update runs kops update cluster --yes.
func (s *simulation) update(ctx context.Context, version string, flags ...string) error {
	return s.kops(version).Run(ctx, append([]string{"update", "cluster", "--name", clusterName, "--create-kube-config=false", "--yes"}, flags...), io.Discard)
}
