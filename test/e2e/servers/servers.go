//go:build linux

// Package servers boots the servers of a mock of Hetzner or OpenStack, in a [vpc.Network] with the cloud's API, metadata service, load
// balancer and security groups.
//
// A server has only its private address. cloud-init reads the user data from the disk, since its data sources for these clouds look
// for their hardware; kOps's programs ask the metadata service.
package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/test/clouds/mock"
	"github.com/muster-dev/muster/test/e2e/machine"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// syncInterval is how soon a change to the account takes effect.
const syncInterval = 250 * time.Millisecond

// metadataAddr is compiled into kOps's programs. It becomes an address of the sandbox's router.
var metadataAddr = netip.MustParseAddrPort("169.254.169.254:80")

// Cloud implements [vpc.Cloud].
type Cloud struct {
	*mock.Account
	Network *vpc.Network
	// Image has the layers of every server's disk.
	Image []string
}

// Resolve implements [vpc.Cloud].
func (c Cloud) Resolve(name string) []netip.Addr {
	if slices.Contains(mock.Hosts, name) {
		return []netip.Addr{vpc.Services}
	}
	return nil
}

// Metadata implements [vpc.Cloud].
func (c Cloud) Metadata() (http.Handler, netip.AddrPort) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if document, found := c.Account.Metadata(netip.MustParseAddrPort(r.RemoteAddr).Addr(), r.URL.Path); found {
			fmt.Fprint(w, document)
		} else {
			http.NotFound(w, r)
		}
	}), metadataAddr
}

// Run implements [vpc.Cloud].
func (c Cloud) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	f, b := &firewall{Cloud: c}, &balancers{Cloud: c, targets: map[netip.AddrPort]*health{}}
	defer b.checks.Wait()
	for _, sync := range []func(context.Context) error{c.syncMachines, f.sync, b.sync} {
		group.Go(func() (err error) {
			for tick := time.Tick(syncInterval); err == nil; <-tick {
				err = cmp.Or(ctx.Err(), sync(ctx))
			}
			return err
		})
	}
	return group.Wait()
}

// syncMachines stops machines before it starts others, which may have their addresses and volumes.
func (c Cloud) syncMachines(context.Context) error {
	running, deleted := c.Machines()
	for _, m := range deleted {
		if i := c.Network.Instance(m.Node); i != nil && i.Running() {
			c.Network.MarkTerminated(i)
			stop := i.CutPower // the worst that a deletion may do
			if m.ShutDown {
				stop = i.Stop
			}
			if err := errors.Join(stop(), c.Network.Delete(i)); err != nil {
				return fmt.Errorf("delete %s: %w", m.Node, err)
			}
		}
	}
	for _, m := range running {
		if c.Network.Instance(m.Node) == nil {
			if err := c.launch(m); err != nil {
				return fmt.Errorf("launch %s: %w", m.Node, err)
			}
		}
	}
	return nil
}

func (c Cloud) launch(m mock.Machine) error {
	i := &vpc.Instance{ID: m.Node, Group: m.Group, Role: vpc.Worker}
	if m.ControlPlane {
		i.Role = vpc.ControlPlane
	}
	// Each volume is already where the fake etcd-manager uses it once it is attached.
	volumes := map[string]string{}
	for _, id := range c.Account.Network().Volumes {
		dir := filepath.Join(vpc.VolumesDir, id)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		volumes["/mnt/master-"+id] = dir
	}
	c.Network.Log.Printf("launching %s (%s)", m.Node, m.Addr)
	if err := c.Network.Add(i, machine.Config{Image: c.Image, Volumes: volumes, Addr: m.Addr}); err != nil {
		return err
	}
	return errors.Join(
		i.WriteFile("/etc/cloud/cloud.cfg.d/95_seed.cfg", "datasource_list: [NoCloud]\n"),
		i.WriteFile("/var/lib/cloud/seed/nocloud/meta-data", fmt.Sprintf("instance-id: %q\nlocal-hostname: %s\n", m.ID, m.Node)),
		i.WriteFile("/var/lib/cloud/seed/nocloud/user-data", m.UserData),
		i.Start(),
	)
}
