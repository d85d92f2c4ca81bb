//go:build binaries && full

package failover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const (
	weekCluster = "week.test"
	apiName     = "api.internal." + weekCluster
	statusAddr  = "127.0.0.1:7948"
	plainHosts  = "127.0.0.1 localhost\n"
	// descriptors is the limit of each daemon: low enough for a few hundred clients to reach it.
	descriptors = 512
)

// week is a cluster of real daemons, each on a node with a network and a small disk of its own.
type week struct {
	*testbed
	nodes, controlPlane, workers []*member
	client                       *clients // for its way to connect
	diary                        diary

	authority sync.RWMutex // held while the CA changes
	ca        string       // the directory that muster init made last; guarded by authority
}

// A member is a node of the cluster.
type member struct {
	*netns.Node
	binary     string
	etc, state string // its /etc/muster, which is a disk, and its stateDir
	hosts, log string

	busy   sync.Mutex    // held while something is done to the node
	daemon *proc.Process // guarded by busy
}

// alone does something to a node once nothing else is.
func (m *member) alone(do func() error) error {
	m.busy.Lock()
	defer m.busy.Unlock()
	return do()
}

func newWeek(t *testing.T, controlPlane, workers int, length time.Duration) *week {
	w, ctx := &week{testbed: emptyTestbed(t)}, t.Context()
	var err error
	w.client, err = newClients([]string{balancer, w.path(testca.CA), "0"})
	w.must(err)
	for i := range controlPlane {
		m := w.join(fmt.Sprintf("cp-%d", i+1), "muster-peer", ".")
		w.controlPlane = append(w.controlPlane, m)
		(&machine{Node: m.Node, testbed: w.testbed}).start()
	}
	w.must(w.newCA(ctx, "old"))
	for _, m := range w.controlPlane {
		w.must(run(ctx, "cp", "-aT", filepath.Join(w.ca, "nodes", m.Name), m.etc))
		w.must(w.restart(ctx, m))
	}
	for i := range workers {
		m := w.join(fmt.Sprintf("worker-%d", i+1), "muster-agent", "state")
		w.workers = append(w.workers, m)
		w.must(w.invite(ctx, m, w.controlPlane[i%controlPlane]))
		w.must(w.restart(ctx, m))
	}
	w.must(w.awaitWell(ctx))
	// A certificate counts from five minutes before its issue, so these are due within the first half of the run.
	for i, m := range w.renewing() {
		w.must(w.reissue(m, time.Now(), 3*time.Minute+length*time.Duration(i)/time.Duration(workers)))
		w.must(w.restart(ctx, m))
		w.must(m.await(ctx, "the stream", func(r status.Report) bool { return r.Stream != "" }))
	}
	return w
}

// Half of the workers renew their certificates in time, and those of the others expire.
func (w *week) renewing() []*member { return w.workers[:len(w.workers)/2] }
func (w *week) expiring() []*member { return w.workers[len(w.workers)/2:] }

func (w *week) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *week) join(name, binaryPath, stateDir string) *member {
	m := &member{Node: w.node(name), binary: binaryPath, etc: w.path(name + "/muster"), hosts: w.path(name + "/hosts"), log: w.path(name + "/log")}
	m.state = filepath.Join(m.etc, stateDir)
	w.must(os.MkdirAll(m.etc, 0o700))
	w.must(os.WriteFile(m.hosts, []byte(plainHosts), 0o644))
	w.must(syscall.Mount("tmpfs", m.etc, "tmpfs", 0, "size="+strconv.Itoa(diskSize)))
	w.t.Cleanup(func() {
		if m.daemon != nil {
			m.daemon.Kill() // or it would write while its directory is removed
			<-m.daemon.Exited()
		}
		syscall.Unmount(m.etc, syscall.MNT_DETACH)
	})
	w.nodes = append(w.nodes, m)
	return m
}

func (w *week) binary(name string) string { return filepath.Join(filepath.Dir(w.agent), name) }

// restart starts a node's daemon, after stopping the one that runs.
func (w *week) restart(ctx context.Context, m *member) error {
	if m.daemon != nil {
		if err := m.daemon.Stop(ctx, patience); err != nil {
			return err
		}
	}
	daemon, err := w.sup.Start(ctx, proc.Spec{
		Name: m.Name, Path: "/bin/sh", Wrap: m.Wrap, LogFile: m.log,
		Env:  append(os.Environ(), "HTTPS_PROXY=http://127.0.0.1:1", "NO_PROXY=", "no_proxy="), // which it must not follow
		Args: []string{"-c", fmt.Sprintf(`ulimit -n %d && exec "$0" --config "$1/node.yaml"`, descriptors), w.binary(m.binary), m.etc},
	})
	if err != nil {
		return err
	}
	m.daemon = daemon
	return m.await(ctx, "an answer", func(status.Report) bool { return true })
}

// status returns what a daemon says of itself, and what time it is by its clock.
func (m *member) status() (r status.Report, now time.Time, err error) {
	client := &http.Client{Timeout: newTimeout, Transport: &http.Transport{DisableKeepAlives: true, DialContext: m.Dial}}
	res, err := client.Get("http://" + statusAddr + "/status")
	if err != nil {
		return r, now, err
	}
	defer res.Body.Close()
	now, err = http.ParseTime(res.Header.Get("Date"))
	err = errors.Join(err, json.NewDecoder(res.Body).Decode(&r))
	return r, now, err
}

// await waits until a daemon's status shows something.
func (m *member) await(ctx context.Context, what string, shows func(status.Report) bool) error {
	err := until(ctx, func() error {
		r, _, err := m.status()
		if err == nil && !shows(r) {
			err = fmt.Errorf("it says %+v", r)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("wait for %s of %s: %w\n%s", what, m.Name, err, m.daemon.Tail(15))
	}
	return nil
}

// awaitWell waits until each node has no problem and uses all API servers.
func (w *week) awaitWell(ctx context.Context) error {
	for _, m := range w.nodes {
		err := m.await(ctx, "the health", func(r status.Report) bool {
			return len(r.Problems) == 0 && len(r.Services[0].Serving) == len(w.controlPlane)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (m *member) at(port int) string { return net.JoinHostPort(m.IPv4.String(), strconv.Itoa(port)) }

// replace puts another file in the place of one.
func replace(path string, data []byte) error {
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// copyFiles replaces files of a directory by those of another.
func copyFiles(from, to string, names ...string) error {
	for _, name := range names {
		if err := copyFile(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return replace(to, data)
}
