package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// nodeConfigs reads the node configuration of a group of workers from the state store.
type nodeConfigs func(ctx context.Context, group string) ([]byte, error)

// Boot implements [kopstest.Environment]: it does what nodeup does, as far as that depends on finding the control plane
// (v1.36.2:upup/pkg/fi/nodeup/command.go). A control-plane node needs only its IAM role.
func (s *site) Boot(ctx context.Context, g cloud.Group, i cloud.Instance) error {
	s.mu.Lock()
	seen := s.seen.Cloud
	s.mu.Unlock()
	if g.Role != cluster.RoleNode {
		if boot := kopstest.UserData(g, i); boot != nil {
			return kopstest.AuthorizeBoot(seen, g, boot)
		}
		return nil
	}
	w, err := s.nodeup(ctx, seen, g, i)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.problems, i.ID)
	if err != nil {
		s.problems[i.ID] = fmt.Sprintf("%s of %s: %v", i.ID, g.Name, err)
		return err
	}
	s.workers[i.ID] = w
	return nil
}

func (s *site) nodeup(ctx context.Context, seen *cloud.Observation, g cloud.Group, i cloud.Instance) (*worker, error) {
	boot := kopstest.UserData(g, i)
	if boot == nil {
		return nil, errors.New("no user-data")
	}
	if err := kopstest.AuthorizeBoot(seen, g, boot); err != nil {
		return nil, err
	}
	var config []byte
	var err error
	roots := s.roots()
	if len(boot.Servers) > 0 {
		roots = x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(boot.CA))
		// Up to kOps 1.36 the first server is asked again and again, and no other.
		config, err = bootstrap(ctx, boot.Servers[0], boot.TLSServerName, i.ID, roots, nil)
	} else {
		config, err = s.store(ctx, g.Name)
	}
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(config); base64.StdEncoding.EncodeToString(sum[:]) != boot.ConfigHash {
		return nil, errors.New("nodeup config hash mismatch")
	}
	names := s.gossip
	if len(boot.APIServerIPs) > 0 { // v1.36.2:nodeup/pkg/model/etc_hosts.go
		var lines strings.Builder
		for _, ip := range boot.APIServerIPs {
			fmt.Fprintf(&lines, "%s\tapi.internal.%s kops-controller.internal.%[2]s\n", ip, s.cluster)
		}
		names = filepath.Join(s.t.TempDir(), "hosts")
		if err := os.WriteFile(names, []byte(lines.String()), 0o600); err != nil {
			return nil, err
		}
	}
	controller := "kops-controller.internal." + s.cluster
	if _, err := bootstrap(ctx, fmt.Sprintf("https://%s:%d/", controller, kops.ControllerPort), "", i.ID, roots, lookUp(names)); err != nil {
		return nil, fmt.Errorf("certificates: %w", err)
	}
	w := newWorker(probe.Config{
		ServerName: "api.internal." + s.cluster, HostsFile: names, Roots: roots, Interval: 250 * time.Millisecond, Timeout: 5 * time.Second,
		Targets: []probe.Target{{Path: probe.ByName, Port: 443}},
	})
	if err := w.config.Once(ctx, w.config.Targets[0]); err != nil {
		return nil, fmt.Errorf("the API: %w", err)
	}
	w.begin()
	return w, nil
}

type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

// lookUp dials names by a hosts file, one address after the other. Like nodeup's client it has no timeout for dialling, so a
// silent address uses up the whole request.
func lookUp(file string) dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		name, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		errs := []error{fmt.Errorf("lookup %s: no such host", name)}
		for _, ip := range hosts.Lookup(content, name) {
			c, err := new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(ip.String(), port))
			if err == nil {
				return c, nil
			}
			errs = append(errs, err)
		}
		return nil, errors.Join(errs...)
	}
}

// The request and answer of kops-controller (v1.36.2:pkg/apis/nodeup/bootstrap.go).
type (
	bootstrapRequest struct {
		APIVersion        string `json:"apiVersion"`
		IncludeNodeConfig bool   `json:"includeNodeConfig"`
	}
	bootstrapAnswer struct {
		NodeConfig struct {
			NodeupConfig string `json:"nodeupConfig"`
		} `json:"nodeConfig"`
	}
)

const (
	bootstrapVersion = "bootstrap.kops.k8s.io/v1alpha1"
	bootstrapTimeout = 15 * time.Second // v1.36.2:pkg/kopscontrollerclient/client.go, NewWithTLSServerName
)

// bootstrap asks a kops-controller for the configuration of an instance.
func bootstrap(ctx context.Context, server, serverName, id string, roots *x509.CertPool, dial dialer) ([]byte, error) {
	transport := &http.Transport{DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: serverName}, DisableKeepAlives: true}
	body, err := json.Marshal(bootstrapRequest{APIVersion: bootstrapVersion, IncludeNodeConfig: true})
	if err != nil {
		return nil, err
	}
	at, err := url.JoinPath(server, "bootstrap")
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, at, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", id) // a real one is signed by AWS
	answer, err := (&http.Client{Transport: transport, Timeout: bootstrapTimeout}).Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s", at, answer.Status)
	}
	var a bootstrapAnswer
	err = json.NewDecoder(answer.Body).Decode(&a)
	return []byte(a.NodeConfig.NodeupConfig), err
}

// controller is a node's kops-controller.
type controller struct{ server *http.Server }

func (c *controller) Close() { c.server.Close() }

// startController serves what kops-controller of a release does: /healthz from 1.36 on, /bootstrap always
// (v1.36.2:cmd/kops-controller/pkg/server/server.go, and the same in v1.35.1).
func (s *site) startController(at netip.AddrPort, version string) (*controller, error) {
	release, err := kops.ParseRelease(version)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	if release >= kops.Release136 {
		mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	}
	mux.HandleFunc("/bootstrap", s.bootstrap)
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		return nil, err
	}
	c := &controller{&http.Server{
		Handler: mux, ErrorLog: log.New(io.Discard, "", 0), ReadHeaderTimeout: 10 * time.Second,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{s.ca.Issue(s.t, "kops-controller.internal."+s.cluster)}},
	}}
	go func() { _ = c.server.ServeTLS(l, "", "") }() // until it is closed
	return c, nil
}

func (s *site) bootstrap(w http.ResponseWriter, r *http.Request) {
	var request bootstrapRequest
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || request.APIVersion != bootstrapVersion {
		http.Error(w, "unexpected APIVersion", http.StatusBadRequest)
		return
	}
	group := ""
	s.mu.Lock()
	for _, g := range s.seen.Cloud.Groups {
		for _, i := range g.Living() {
			if i.ID == r.Header.Get("Authorization") {
				group = g.Name
			}
		}
	}
	s.mu.Unlock()
	if group == "" {
		http.Error(w, "failed to verify token", http.StatusForbidden)
		return
	}
	config, err := s.store(r.Context(), group)
	if err != nil {
		http.Error(w, "failed to build node config", http.StatusBadRequest)
		return
	}
	var answer bootstrapAnswer
	answer.NodeConfig.NodeupConfig = string(config)
	_ = json.NewEncoder(w).Encode(answer) // the client may have gone
}

func (s *site) roots() *x509.CertPool {
	roots := x509.NewCertPool()
	roots.AddCert(s.ca.Cert)
	return roots
}

// worker is a node that reaches the API as its kubelet would, from the moment that it joined until its instance ends.
type worker struct {
	config probe.Config
	alive  context.Context // until its instance ends
	stop   context.CancelFunc
	ended  sync.WaitGroup

	mu           sync.Mutex // guards what follows
	sent, failed int
	first        string // the first failure
}

func newWorker(c probe.Config) *worker { return &worker{config: c} }

func (w *worker) begin() {
	w.alive, w.stop = context.WithCancel(context.Background()) // until end, which the site calls
	w.ended.Go(func() {
		_ = probe.Watch(w.alive, w.config, func(s probe.Sample) error { // which only sink makes fail
			w.mu.Lock()
			defer w.mu.Unlock()
			w.sent++
			if !s.OK() {
				w.failed++
				if w.first == "" {
					w.first = s.Began.Format(time.TimeOnly) + ": " + s.Err
				}
			}
			return nil
		})
	})
}

func (w *worker) end() {
	w.stop()
	w.ended.Wait()
}

// probed returns how many probes workers sent, and what failed.
func (s *site) probed() (sent, failed int, what []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, w := range s.workers {
		w.mu.Lock()
		sent, failed = sent+w.sent, failed+w.failed
		if w.first != "" {
			what = append(what, id+" "+w.first)
		}
		w.mu.Unlock()
	}
	return sent, failed, what
}

// joined returns how many workers there have been.
func (s *site) joined() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.workers)
}
