//go:build linux

package etcdmanager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// A member runs etcd on a volume, and answers the leader.
type member struct {
	flags
	volume volume

	mu      sync.Mutex
	version string        // as the volume records it
	process *os.Process   // the latest; nil before the first
	exited  chan struct{} // closed when process has exited
}

// stateFile records the member's version (pkg/etcd/etcdserver.go:59). The real one has more in it.
func (m *member) stateFile() string { return filepath.Join(m.volume.dir(), "state") }

// initialize reads the version from the volume. A new volume gets that of the spec. Its member starts without being told to by a
// leader, so it writes the marker itself.
func (m *member) initialize(ctx context.Context, c *cloud) error {
	if err := issueServerCertificate(serverCertificate); err != nil {
		return err
	}
	state, err := os.ReadFile(m.stateFile())
	if m.version = string(state); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if m.version, err = c.wantedVersion(ctx); err != nil {
		return err
	}
	if err := c.markCreated(ctx); err != nil {
		return err
	}
	return os.WriteFile(m.stateFile(), []byte(m.version), 0o644)
}

// ensureRunning starts the recorded version, and no other (pkg/etcd/etcdserver.go:675).
func (m *member) ensureRunning() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process != nil {
		select {
		case <-m.exited:
		default:
			return nil
		}
	}
	return m.start()
}

// setVersion refuses a version that the pod does not have. Otherwise it kills etcd, records the version and starts it
// (pkg/etcd/etcdserver.go:445, pkg/etcd/etcdprocess.go:106).
func (m *member) setVersion(version string) error {
	if _, err := findEtcd(version); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kill()
	m.version = version
	if err := os.WriteFile(m.stateFile(), []byte(version), 0o644); err != nil {
		return err
	}
	return m.start()
}

// discard kills etcd, and discards its data. The next cycle starts it empty.
func (m *member) discard() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kill()
	return moveToTrashcan(m.volume.dir())
}

func (m *member) kill() {
	if m.process != nil {
		_ = m.process.Kill() // or it has exited
		<-m.exited
	}
}

// findEtcd looks where kOps's init containers copy a version, and where it mounts its image (pkg/etcd/etcdprocess.go:131).
func findEtcd(version string) (string, error) {
	for _, file := range []string{"etcd", "usr/local/bin/etcd"} {
		if path, err := exec.LookPath(filepath.Join("/opt", "etcd-v"+version, file)); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("unknown etcd version v%s", version)
}

// healthURL is on a port that only the real one's quarantine needs.
func (m *member) healthURL() string { return m.plainURL("quarantine-client-urls", "127.0.0.1") }

func (m *member) plainURL(flag, host string) string {
	return strings.Replace(m.url(flag, host), "https:", "http:", 1)
}

func (m *member) start() error {
	binary, err := findEtcd(m.version)
	if err != nil {
		return err
	}
	var peers []string
	for _, peer := range m.volume.members {
		peers = append(peers, peer+"="+m.plainURL("peer-urls", m.host(peer)))
	}
	self := m.host(m.volume.member)
	etcd := exec.Command(binary, "--name="+m.volume.member, "--data-dir="+filepath.Join(m.volume.dir(), "data"), "--log-level=warn",
		"--initial-cluster="+strings.Join(peers, ","), "--initial-cluster-token="+m.flags["cluster-name"],
		"--listen-peer-urls="+m.plainURL("peer-urls", "0.0.0.0"), "--initial-advertise-peer-urls="+m.plainURL("peer-urls", self),
		"--listen-client-urls="+m.url("client-urls", "0.0.0.0"), "--advertise-client-urls="+m.url("client-urls", self),
		"--listen-metrics-urls="+m.healthURL(),
		"--cert-file="+serverCertificate, "--key-file="+serverCertificate, "--client-cert-auth", "--trusted-ca-file="+clientsCA+".crt")
	etcd.Stdout, etcd.Stderr = os.Stdout, os.Stderr
	etcd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // the pod has the host's PID namespace
	log.Printf("starting %s", binary)
	if err := etcd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	m.process, m.exited = etcd.Process, exited
	go func() {
		defer close(exited)
		log.Printf("etcd has exited: %v", etcd.Wait())
	}()
	return nil
}

// status is what a member tells the leader.
type status struct {
	Version string
	Healthy bool
}

// ServeHTTP answers a GET with the member's [status]. A POST changes its version, and a DELETE discards its data.
func (m *member) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var err error
	switch r.Method {
	case http.MethodPost:
		err = m.setVersion(r.FormValue("version"))
	case http.MethodDelete:
		err = m.discard()
	default:
		json.NewEncoder(w).Encode(m.status(r.Context()))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
	}
}

func (m *member) status(ctx context.Context) status {
	_, err := ask(ctx, http.MethodGet, m.healthURL()+"/health")
	m.mu.Lock()
	defer m.mu.Unlock()
	return status{Version: m.version, Healthy: err == nil}
}
