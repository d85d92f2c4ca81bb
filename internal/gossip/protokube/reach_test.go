package protokube

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// listingCloud lists instances that can change while daemons run.
type listingCloud struct {
	Cloud
	mu                    sync.Mutex
	controlPlane, workers []netip.Addr
	workersErr            error
	lookups               int
}

func (c *listingCloud) Seeds(context.Context, string) ([]netip.Addr, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lookups++
	if len(c.controlPlane) == 0 {
		return nil, cloud.ErrNotFound
	}
	return c.controlPlane, nil
}

func (c *listingCloud) Workers(context.Context, string) ([]netip.Addr, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.workers, c.workersErr
}

func (c *listingCloud) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func parseAddrs(texts ...string) (addrs []netip.Addr) {
	for _, text := range texts {
		addrs = append(addrs, netip.MustParseAddr(text))
	}
	return addrs
}

// runOnCloud runs a daemon with seeds from a cloud until the test ends. Its probes of other nodes end with dialErr.
func runOnCloud(t *testing.T, c Cloud, mesh *fake, allGossip bool, dialErr error) *daemon {
	t.Helper()
	cfg := newTestNode(t).config(mesh.name)
	cfg.Seeds, cfg.instances, cfg.allGossip = nil, newInstanceList(c, cfg.Cluster), allGossip
	cfg.Primary.Listen = netip.AddrPortFrom(mesh.addr, 3999)
	d, err := newDaemon(cfg, func(MeshConfig) (Mesh, error) { return mesh, nil }, func(string) {}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	d.dial = func(context.Context, string, string) (net.Conn, error) { return nil, dialErr }
	var running sync.WaitGroup
	running.Go(func() {
		if err := d.run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	synctest.Wait()
	return d
}

func TestAWorkerFindsAReplacedControlPlaneWithinSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fabric
		c := &listingCloud{controlPlane: parseAddrs("198.51.100.1")}
		old, worker := f.joinAt("old", "198.51.100.1"), f.joinAt("worker", "198.51.100.10")
		f.joinAt("other worker", "198.51.100.11")
		d := runOnCloud(t, c, worker, false, nil)
		time.Sleep(10 * time.Minute)
		c.change(func() {
			if c.lookups != 1 {
				t.Errorf("%d lookups while the control plane is within reach, want 1", c.lookups)
			}
			c.controlPlane = nil
		})
		old.part(true)
		time.Sleep(5 * time.Minute)
		before := worker.reseeds.Load()
		c.change(func() { c.controlPlane = parseAddrs("198.51.100.2") })
		time.Sleep(15 * time.Second)
		seeds, _ := d.cfg.instances.controlPlane.last()
		if worker.reseeds.Load() == before || fmt.Sprint(seeds) != "[198.51.100.2]" {
			t.Errorf("after 15 s the overlay has not been given the new control plane; seeds %v", seeds)
		}
	})
}

func TestAThousandWorkersLookUpTheControlPlaneRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fabric{silent: true}
		c := &listingCloud{controlPlane: parseAddrs("198.51.100.1")}
		f.joinAt("control plane", "198.51.100.1")
		for i := range 1000 {
			f.joinAt(fmt.Sprint(i), "198.51.100.11")
		}
		worker := f.joinAt("worker", "198.51.100.10")
		runOnCloud(t, c, worker, false, nil)
		worker.part(true)
		time.Sleep(10 * time.Minute)
		c.change(func() {
			if c.lookups > 2 {
				t.Errorf("one of 1,000 workers made %d lookups in ten minutes", c.lookups)
			}
		})
	})
}

func TestAControlPlaneNodeListsTheWorkersAgainAfterAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fabric
		c := &listingCloud{controlPlane: parseAddrs("198.51.100.1"), workers: parseAddrs("198.51.100.10"), workersErr: cloud.ErrTransient}
		mesh := f.joinAt("n", "198.51.100.1")
		d := runOnCloud(t, c, mesh, false, syscall.ETIMEDOUT)
		before := mesh.reseeds.Load()
		if len(d.cfg.instances.problems()) == 0 {
			t.Error("the status does not report the error")
		}
		c.change(func() { c.workersErr = nil })
		time.Sleep(40 * time.Second)
		if mesh.reseeds.Load() == before || d.cfg.instances.problems() != nil {
			t.Errorf("the overlay has not been given the workers; problems %q", d.cfg.instances.problems())
		}
	})
}

// slowCloud takes a minute to list the control plane.
type slowCloud struct{ listingCloud }

func (c *slowCloud) Seeds(ctx context.Context, cluster string) ([]netip.Addr, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(time.Minute):
		return c.listingCloud.Seeds(ctx, cluster)
	}
}

func TestAMeshStartsFromTheHostsFileWhileTheCloudIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fabric
		mesh := f.joinAt("n", "198.51.100.10")
		d := runOnCloud(t, &slowCloud{listingCloud{controlPlane: parseAddrs("198.51.100.2")}}, mesh, false, nil)
		testNode{filepath.Dir(d.cfg.HostsFile)}.write(t, "198.51.100.1\t"+testName)
		began := time.Now()
		if seeds, err := d.cfg.meshSeeds(t.Context()); fmt.Sprint(seeds) != "[198.51.100.1:0]" || time.Since(began) != meshCloudTimeout {
			t.Errorf("after %v the seeds are %v, %v; want the hosts file's", time.Since(began), seeds, err)
		}
		time.Sleep(time.Minute)
		if seeds, err := d.cfg.meshSeeds(t.Context()); mesh.reseeds.Load() == 0 || fmt.Sprint(seeds) != "[198.51.100.1:0 198.51.100.2:0]" {
			t.Errorf("once the cloud has answered: %d reseeds, seeds %v, %v", mesh.reseeds.Load(), seeds, err)
		}
	})
}

func TestOnlyAPeerOnAnotherNodeCounts(t *testing.T) {
	const self, other = "198.51.100.1", "198.51.100.2"
	for _, tt := range []struct {
		name                         string
		controlPlane, workers, peers []string
		allGossip                    bool
		dialErr                      error
		cutOff                       bool
	}{
		{name: "dns-controller over loopback", controlPlane: []string{self}, workers: []string{other}, peers: []string{"127.0.0.1"}, allGossip: true, cutOff: true},
		{name: "dns-controller at the node's address", controlPlane: []string{self, other}, peers: []string{self}, cutOff: true},
		{name: "a worker", controlPlane: []string{self}, workers: []string{other}, peers: []string{other}, allGossip: true},
		{name: "the only instance", controlPlane: []string{self}, allGossip: true},
		{name: "the only instance, kOps 1.36", controlPlane: []string{self}, peers: []string{"127.0.0.1"}},
		{name: "workers of kOps 1.36 without protokube", controlPlane: []string{self}, workers: []string{other}, dialErr: syscall.ECONNREFUSED},
		{name: "workers of kOps 1.36 behind a firewall", controlPlane: []string{self}, workers: []string{other}, dialErr: syscall.ETIMEDOUT, cutOff: true},
		{name: "the cloud lists nothing", peers: []string{"127.0.0.1"}, cutOff: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var f fabric
				for _, addr := range tt.peers {
					f.joinAt(addr, addr)
				}
				c := &listingCloud{controlPlane: parseAddrs(tt.controlPlane...), workers: parseAddrs(tt.workers...)}
				problems := runOnCloud(t, c, f.joinAt("n", self), tt.allGossip, tt.dialErr).report().Problems
				if slices.Contains(problems, ProblemIsolated) != tt.cutOff {
					t.Errorf("problems %q; want cut off: %v", problems, tt.cutOff)
				}
			})
		})
	}
}
