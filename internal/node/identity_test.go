package node

import (
	"context"
	"encoding/pem"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/connlimit"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/node/record"
	"github.com/muster-dev/muster/internal/testing/configtest"
)

func pemOf(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// enrolment is a control-plane node that enrols workers on loopback.
type enrolment struct {
	ca     *enrol.CA
	tokens *enrol.TokenStore
	at     string
}

func newEnrolment(t *testing.T) enrolment {
	t.Helper()
	dir := t.TempDir()
	ca, err := enrol.InitControlPlane(dir, "home.example", []enrol.ControlPlaneNode{{Name: "cp-1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	creds, err := enrol.LoadCredentials(filepath.Join(dir, "nodes/cp-1"), identity.Identity{Cluster: "home.example", Role: identity.ControlPlane, Node: "cp-1"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	config, err := enrol.ServerTLS(creds)
	if err != nil {
		t.Fatal(err)
	}
	tokens := &enrol.TokenStore{Path: filepath.Join(dir, "tokens.json")}
	handler, err := enrol.NewServer(enrol.ServerConfig{CA: ca, Tokens: tokens})
	if err != nil {
		t.Fatal(err)
	}
	ln := listenLocal(t)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- connlimit.ServeTLS(ctx, ln, handler, config, slog.New(slog.DiscardHandler)) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return enrolment{ca, tokens, ln.Addr().String()}
}

// worker makes a worker that enrols there and finds no server.
func (e enrolment) worker(t *testing.T) (*Node, awaiting) {
	t.Helper()
	a := newAwaiting(t)
	e.token(t, a)
	cfg := a.load("10.0.0.1:7947", e.at, "sha256:0000000000000000000000000000000000000000000000000000000000000001", enrol.PinOf(e.ca.Certificate).String())
	n, err := New(cfg, Options{Binary: "muster-agent", ConfigFile: filepath.Join(a.dir, "node.yaml")})
	if err != nil {
		t.Fatal(err)
	}
	n.seedView()
	return n, a
}

func (e enrolment) token(t *testing.T, a awaiting) {
	t.Helper()
	token, err := e.tokens.Create(time.Hour, "w1", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	a.write("token", token.Text(), 0o600)
}

func TestARunningNodeTakesANewTokenOnceItsCertificateHasExpired(t *testing.T) {
	e := newEnrolment(t)
	n, a := e.worker(t)
	n.ensureIdentity(t.Context())
	first, _ := n.identity.get()
	if first == nil {
		t.Fatalf("not enrolled: %q", n.Report().Problems)
	}
	n.ensureIdentity(t.Context())
	if again, _ := n.identity.get(); again != first {
		t.Error("an identity that is good was replaced")
	}

	// The same node a year later.
	key, err := os.ReadFile(filepath.Join(a.dir, "state/node.key"))
	if err != nil {
		t.Fatal(err)
	}
	n, a = e.worker(t)
	a.write("state/node.key", string(key), 0o600)
	a.write("state/ca.crt", string(e.ca.PEM()), 0o644)
	der, err := e.ca.Issue(first.Current().Leaf.PublicKey, n.cfg.Identity(), enrol.IssueOptions{Lifetime: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	a.write("state/node.crt", pemOf(der), 0o644)
	a.remove("token")
	n.ensureIdentity(t.Context())
	old, _ := n.identity.get()
	if old == nil {
		t.Fatalf("the certificate is still good, and yet %q", n.Report().Problems)
	}
	problems := func() string { return strings.Join(n.Report().Problems, "\n") }
	time.Sleep(time.Until(old.Current().Leaf.NotAfter) + 10*time.Millisecond)
	n.ensureIdentity(t.Context())
	if got := problems(); !strings.Contains(got, "the node certificate expired at ") || !strings.Contains(got, "no enrollment token at ") {
		t.Errorf("problems are %q, want the expiry and what is missing", got)
	}
	e.token(t, a)
	n.ensureIdentity(t.Context())
	if now, _ := n.identity.get(); now == old || strings.Contains(problems(), "certificate") {
		t.Errorf("with a new token: %q", problems())
	}
}

func TestAnotherPinInTheConfigurationIsFollowedWithoutARestart(t *testing.T) {
	old, next := newEnrolment(t), newEnrolment(t)
	n, a := old.worker(t)
	n.ensureIdentity(t.Context())
	first, _ := n.identity.get()
	text, err := os.ReadFile(filepath.Join(a.dir, "node.yaml"))
	if err != nil || first == nil {
		t.Fatal(err, n.Report().Problems)
	}
	n.view.SetAddresses(discovery.DiscoveryService, endpoint.Stream, []netip.AddrPort{netip.MustParseAddrPort(next.at)})
	next.token(t, a)
	a.write("node.yaml", strings.Replace(string(text), enrol.PinOf(old.ca.Certificate).String(), enrol.PinOf(next.ca.Certificate).String(), 1)+"# changed\n", 0o644)
	n.ensureIdentity(t.Context())
	now, _ := n.identity.get()
	if now == nil || !now.Verifier().Roots.Equal(next.ca.Verifier().Roots) {
		t.Errorf("the node is not the new CA's: %q", n.Report().Problems)
	}
}

func TestAnExpiryIsReportedLongBeforeItComes(t *testing.T) {
	e := newEnrolment(t)
	for _, tt := range []struct {
		name string
		left time.Duration
		want string
	}{
		{"almost all of its life left", time.Hour, ""},
		{"a sixth of its life left, for certificates begin five minutes ago", time.Minute, "it has not been renewed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n, a := e.worker(t)
			n.ensureIdentity(t.Context()) // for the key
			creds, _ := n.identity.get()
			if creds == nil {
				t.Fatal(n.Report().Problems)
			}
			der, err := e.ca.Issue(creds.Current().Leaf.PublicKey, n.cfg.Identity(), enrol.IssueOptions{Lifetime: tt.left})
			if err != nil {
				t.Fatal(err)
			}
			a.write("state/node.crt", pemOf(der), 0o644)
			if creds, err = enrol.LoadCredentials(n.cfg.StateDir, n.cfg.Identity(), nil); err != nil {
				t.Fatal(err)
			}
			n.identity.set(creds)
			got := strings.Join(n.Report().Problems, "\n")
			if strings.Contains(got, "the node certificate expires at ") != (tt.want != "") || !strings.Contains(got, tt.want) {
				t.Errorf("problems are %q, want %q", got, tt.want)
			}
		})
	}
}

// fakeMesh is a gossip mesh that records what this node published.
type fakeMesh struct {
	GossipMesh
	records record.Set
	all     []record.Signed
}

func (s *fakeMesh) Publish(r record.Signed) error {
	s.records.Add(r)
	s.all = append(s.all, r)
	return nil
}
func (s *fakeMesh) Records() record.Set { return s.records }

// Every reader would leave a server that answers, because its node's daemon is upgraded.
func TestAServerThatAnswersIsNotWithdrawnWhenItsDaemonStops(t *testing.T) {
	dir := t.TempDir()
	if _, err := enrol.InitControlPlane(dir, "home.example", []enrol.ControlPlaneNode{{Name: "cp-1"}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	creds, err := enrol.LoadCredentials(filepath.Join(dir, "nodes/cp-1"), identity.Identity{Cluster: "home.example", Role: identity.ControlPlane, Node: "cp-1"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	who := newIdentityStore()
	who.set(creds)
	cfg, err := configtest.Load(t, configtest.ControlPlane)
	if err != nil {
		t.Fatal(err)
	}
	mesh := &fakeMesh{}
	life := func() *publisher {
		checker, err := health.New(health.Config{ServerName: "api", Roots: creds.Verifier().Roots, Path: "/readyz"})
		if err != nil {
			t.Fatal(err)
		}
		return &publisher{service: "api.internal", names: []string{"api.internal.home.example"}, addr: cfg.Services[0].Publish.AddrPort,
			checker: checker, view: discovery.NewView(cfg, slog.New(slog.DiscardHandler)), log: slog.New(slog.DiscardHandler), mesh: mesh, creds: who}
	}
	p := life()
	p.setState(false, "not started yet")
	if len(mesh.all) != 0 {
		t.Errorf("withdrew %v, of which nobody has heard", mesh.all)
	}
	p.setState(true, "ready")
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := p.run(stopped); err != nil {
		t.Fatal(err)
	}
	if n := len(mesh.all); n != 1 || mesh.all[0].Withdrawn() {
		t.Fatalf("said %d times, the last withdrawn: %v; want one record that stays", n, mesh.all[n-1].Withdrawn())
	}
	// The restarted daemon finds the server dead: the earlier record must be withdrawn.
	life().setState(false, "connection refused")
	if last := mesh.all[len(mesh.all)-1]; !last.Withdrawn() {
		t.Error("a server that is down stays published")
	}
}

func TestWhatCouldNotBeSavedIsSavedLater(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "full")
	m, err := openEndpointCache(dir)
	if err != nil {
		t.Fatal(err)
	}
	v := discovery.NewView(config.Config{Node: "n", Services: []config.Service{{Name: "api.internal"}}}, slog.New(slog.DiscardHandler))
	v.SetAddresses("api.internal", endpoint.Stream, []netip.AddrPort{netip.MustParseAddrPort("10.0.0.2:6443")})
	sets, _, _ := v.Snapshot()
	if err := os.WriteFile(dir, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := m.update(sets, v.IsTrustworthy); err == nil {
			t.Fatal("saved nowhere")
		}
	}
	if err := os.Remove(dir); err != nil { // the directory is made again
		t.Fatal(err)
	}
	if err := m.update(sets, v.IsTrustworthy); err != nil {
		t.Fatal(err)
	}
	again, err := openEndpointCache(dir)
	if err != nil || len(again.get("api.internal")) != 1 {
		t.Errorf("the next life knows %v, %v", again.get("api.internal"), err)
	}
}
