//go:build binaries && full

package failover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
)

// A mishap is a kind of fault. play returns when it is over; size is from 0 to 1.
type mishap struct {
	name  string
	among []*member
	play  func(ctx context.Context, m *member, size float64) error
}

// errNotNow says that a mishap was left out.
var errNotNow = errors.New("not now")

func (w *week) mishaps() []mishap {
	all := []mishap{
		// The balancer leaves a server that is silent for two seconds, and has clients wait for nine.
		{"server_paused", w.controlPlane, w.pauseNetwork(1200*time.Millisecond, 1700*time.Millisecond)},
		{"worker_paused", w.workers, w.pauseNetwork(5*time.Second, 7*time.Second)},
		{"hosts_replaced", w.nodes, w.replaceHosts},
		{"disk_full", w.nodes, w.fillDisk},
		{"worker_expired", w.expiring(), w.expireWorker},
		{"control_plane_expired", w.controlPlane, w.expireControlPlane},
		{"no_descriptors", w.nodes, w.takeDescriptors},
		{"too_many_clients", w.workers, w.crowdBalancer},
		{"unauthenticated clients", w.controlPlane, w.sendUnauthenticatedClients},
		{"unauthenticated clients", w.workers, w.sendUnauthenticatedClients},
	}
	if err := w.workers[0].alone(func() error { return setClock(w.workers[0].daemon.PID(), 0) }); err != nil {
		fmt.Println("SKIPPED: no clock jumps:", err)
		return all
	}
	return append(all, mishap{"clock_jumped", w.controlPlane, jumpClock}, mishap{"clock_jumped", w.workers, jumpClock})
}

func between(least, most time.Duration, size float64) time.Duration {
	return least + time.Duration(size*float64(most-least))
}

// pauseNetwork loses a node's packets for a while. On a busy machine a pause may come out too long to be one.
func (w *week) pauseNetwork(most, tooLong time.Duration) func(context.Context, *member, float64) error {
	return func(ctx context.Context, m *member, size float64) error {
		over := w.diary.allow(m, noBalancer)
		began := time.Now()
		err := w.net.Cut(ctx, m.Name)
		pause(ctx, between(most/4, most, size)-time.Since(began))
		err = errors.Join(err, w.net.Restore(ctx, m.Name))
		over()
		if time.Since(began) > tooLong {
			w.diary.disturbed(began)
		}
		pause(ctx, 3*time.Second) // or the next would make it longer
		return err
	}
}

// replaceHosts does what cloud-init does, and waits for the block.
func (w *week) replaceHosts(ctx context.Context, m *member, _ float64) error {
	defer w.diary.allow(m, noBlock)()
	if err := replace(m.hosts, []byte(plainHosts)); err != nil {
		return err
	}
	return until(ctx, func() error { return w.resolves(m) })
}

const diskSize = 1 << 20

// fillDisk fills the disk of the node's state, and has the block written meanwhile.
func (w *week) fillDisk(ctx context.Context, m *member, size float64) error {
	ballast := filepath.Join(m.etc, "ballast")
	defer os.Remove(ballast)
	if err := os.WriteFile(ballast, make([]byte, diskSize), 0o600); !errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("the disk is not full: %v", err)
	}
	pause(ctx, between(time.Second, 6*time.Second, size))
	return w.replaceHosts(ctx, m, size)
}

// takeDescriptors leaves a daemon no new descriptor, as on a machine whose table of files is full.
func (w *week) takeDescriptors(ctx context.Context, m *member, size float64) error {
	defer w.diary.allow(m, noBalancer)()
	limit := func(to uint64) error {
		return unix.Prlimit(m.daemon.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: to, Max: descriptors}, nil)
	}
	err := limit(0)
	pause(ctx, between(time.Second, 4*time.Second, size))
	return errors.Join(err, limit(descriptors))
}

// crowdBalancer connects clients until one is refused. The status and the hosts block must go on.
func (w *week) crowdBalancer(ctx context.Context, m *member, size float64) error {
	defer w.diary.allow(m, noBalancer)()
	defer pause(ctx, 2*time.Second) // until the daemon has closed its ends, too
	for range descriptors {
		conn, _, err := w.connect(ctx, m, balancer)
		if err != nil {
			return errors.Join(w.replaceHosts(ctx, m, size), m.await(ctx, "an answer", func(status.Report) bool { return true }))
		}
		defer conn.Close()
	}
	return errors.New("the daemon has no limit")
}

// sendUnauthenticatedClients opens more connections to each port of a daemon than it takes, from a worker, and sends nonsense on some.
func (w *week) sendUnauthenticatedClients(ctx context.Context, m *member, size float64) error {
	type port struct {
		from          *member
		network, addr string
	}
	ports := []port{{m, "tcp", statusAddr}}
	if from := w.workers[int(size*float64(len(w.workers)))]; m.binary == "muster-peer" {
		ports = append(ports, port{from, "tcp", m.at(config.DiscoveryPort)}, port{from, "tcp", m.at(config.MeshPort)}, port{from, "udp", m.at(config.MeshPort)})
	}
	for _, p := range ports {
		for i := range 150 {
			var conn net.Conn
			// That worker's network may be away.
			if err := until(ctx, func() (err error) { conn, err = p.from.Dial(ctx, p.network, p.addr); return err }); err != nil {
				return err
			}
			defer conn.Close()
			if i%10 == 0 {
				fmt.Fprint(conn, "nonsense\r\n\r\n")
			}
		}
	}
	pause(ctx, between(time.Second, 3*time.Second, size))
	return m.await(ctx, "an answer", func(status.Report) bool { return true })
}

// jumpClock sets a daemon's clock wrong by up to half a minute, so that any two are within one, and leaves it so.
func jumpClock(ctx context.Context, m *member, size float64) error {
	seconds := int8(size*59) - 29
	if err := setClock(m.daemon.PID(), seconds); err != nil {
		return err
	}
	return until(ctx, func() error {
		_, now, err := m.status()
		if off := time.Until(now); err == nil && (off-time.Duration(seconds)*time.Second).Abs() > 2*time.Second {
			err = fmt.Errorf("its clock is off by %s, want %d s", off, seconds)
		}
		return err
	})
}
