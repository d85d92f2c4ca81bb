package enrol

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/identity"
)

// withLedger makes the node remember certificates.
func (n *testNode) withLedger(t *testing.T) *Ledger {
	t.Helper()
	n.server.cfg.Ledger = &Ledger{Path: filepath.Join(t.TempDir(), LedgerFile)}
	return n.server.cfg.Ledger
}

// newWorkerCredentials returns credentials of a worker that enrolled now, in a directory of their own.
func newWorkerCredentials(t *testing.T, ca *CA, o IssueOptions) *Credentials {
	t.Helper()
	return copyOf(t, ca, certDirOf(t, ca, o))
}

func certDirOf(t *testing.T, ca *CA, o IssueOptions) string {
	t.Helper()
	dir := t.TempDir()
	writeState(t, dir, ca, certFor(t, ca, worker("n1"), o))
	return dir
}

// copyOf returns credentials that are read from a copy of dir, as a thief has them.
func copyOf(t *testing.T, ca *CA, dir string) *Credentials {
	t.Helper()
	pair, err := stateDir(dir).readKeyPair()
	if err != nil {
		t.Fatal(err)
	}
	mine := t.TempDir()
	writeState(t, mine, ca, pair)
	creds, err := LoadCredentials(mine, worker("n1"), nil)
	if err != nil {
		t.Fatal(err)
	}
	return creds
}

func TestAStolenCertificateDoesNotOutliveItsOwnersNextRenewal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		ledger := n.withLedger(t)
		network := newPipeNet()
		n.serve(t, network.listen("cp1:1"))
		client := pipeClient(t, network, n.ca, "cp1:1")
		dir := certDirOf(t, n.ca, IssueOptions{})
		owner, thief := copyOf(t, n.ca, dir), copyOf(t, n.ca, dir)
		renew := func(c *Credentials) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return c.renew(ctx, client)
		}
		if err := renew(thief); !errors.Is(err, ErrRefused) {
			t.Fatalf("a certificate that was just issued is renewed: %v", err)
		}
		time.Sleep(DefaultLifetime * 11 / 20) // a little before the owner
		if err := renew(thief); err != nil {
			t.Fatalf("before anybody can know: %v", err)
		}
		if err := renew(thief); !errors.Is(err, ErrRefused) {
			t.Errorf("the thief renews again and again: %v", err)
		}
		time.Sleep(DefaultLifetime / 10)
		if err := renew(owner); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "it was stolen or cloned") {
			t.Fatalf("the owner's renewal: %v, want the theft noticed", err)
		}
		if err := renew(thief); !errors.Is(err, ErrRefused) {
			t.Errorf("the thief renews on: %v", err)
		}
		if err := ledger.Check(worker("n1"), thief.Current().Leaf); !errors.Is(err, ErrRevoked) {
			t.Errorf("the thief's certificate is still good: %v", err)
		}
		time.Sleep(time.Second)
		if err := ledger.Check(worker("n1"), newWorkerCredentials(t, n.ca, IssueOptions{}).Current().Leaf); err != nil {
			t.Errorf("the node cannot come back with a new token: %v", err)
		}
	})
}

func TestARenewalWhoseAnswerWasLostIsGrantedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		n.withLedger(t)
		network := newPipeNet()
		n.serve(t, network.listen("cp1:1"))
		client := pipeClient(t, network, n.ca, "cp1:1")
		creds, next := newWorkerCredentials(t, n.ca, IssueOptions{}), mustKey(t)
		time.Sleep(DefaultLifetime * 2 / 3)
		for range 3 {
			if _, err := client.Renew(t.Context(), creds, next); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestARevokedNodeStaysRefusedWhileTheLedgerIsDamaged(t *testing.T) {
	now := time.Now()
	ca := testCA(t, now.Add(-2*time.Hour), 0)
	l := &Ledger{Path: filepath.Join(t.TempDir(), LedgerFile)}
	if err := l.Revoke(Revocation{Node: "n1", Until: now}); err != nil {
		t.Fatal(err)
	}
	for _, state := range []string{"whole", "damaged"} {
		for node, want := range map[string]error{"n1": ErrRevoked, "n2": nil} {
			cert := certFor(t, ca, worker(node), IssueOptions{Now: now.Add(-time.Hour)}).Leaf
			if err := l.Check(worker(node), cert); !errors.Is(err, want) {
				t.Errorf("%s, %s: got %v, want %v", state, node, err, want)
			}
		}
		if err := os.Truncate(l.Path, 9); err != nil {
			t.Fatal(err)
		}
	}
}

func TestARevokedNodeIsRefusedHoweverOftenItRenewed(t *testing.T) {
	now := time.Now()
	ca := testCA(t, now.Add(-2*time.Hour), 0)
	l := &Ledger{Path: filepath.Join(t.TempDir(), LedgerFile)}
	until := now.Truncate(time.Second)
	if err := l.Revoke(Revocation{Node: "n1", Until: until, Reason: "lost"}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name string
		id   identity.Identity
		o    IssueOptions
		want error
	}{
		{"enrolled before", worker("n1"), IssueOptions{Now: until.Add(-time.Hour)}, ErrRevoked},
		{"enrolled in that second", worker("n1"), IssueOptions{Now: until}, ErrRevoked},
		{"enrolled before, renewed since", worker("n1"), IssueOptions{Now: until.Add(time.Minute), Enrolled: until.Add(-time.Hour)}, ErrRevoked},
		{"enrolled since", worker("n1"), IssueOptions{Now: until.Add(time.Second)}, nil},
		{"another node", worker("n2"), IssueOptions{Now: until.Add(-time.Hour)}, nil},
		{"a control-plane node of that name", controlPlane("n1"), IssueOptions{Now: until.Add(-time.Hour)}, nil},
	} {
		if err := l.Check(tt.id, certFor(t, ca, tt.id, tt.o).Leaf); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, err, tt.want)
		}
	}
	again := &Ledger{Path: l.Path}
	if all, err := again.Revocations(); err != nil || len(all) != 1 || all[0].Reason != "lost" {
		t.Errorf("after a restart: %v, %v", all, err)
	}
}

// Older certificates, whose serial numbers lack the enrollment time, count from their issue.
func TestACertificateOfAnEarlierReleaseCanBeRevoked(t *testing.T) {
	leaf := *certFor(t, testCA(t, time.Now().Add(-2*time.Hour), 0), controlPlane("cp"), IssueOptions{}).Leaf // has a short serial number
	if got := enrolledAt(&leaf); !got.Equal(leaf.NotBefore.Add(backdate)) {
		t.Errorf("enrolled at %v, want its issue", got)
	}
}

func TestANodeThatWasRevokedEnrolsAnewWithAnotherKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		n.withLedger(t)
		network := newPipeNet()
		n.serve(t, network.listen("cp1:1"))
		old := newWorkerCredentials(t, n.ca, IssueOptions{})
		tokenFile := writeTestFile(t, filepath.Join(t.TempDir(), "token"), n.token(t, "n1").Text(), 0o600)
		creds, err := EnrolAnew(t.Context(), string(old.state), pipeClient(t, network, n.ca, "cp1:1"), tokenFile, worker("n1"))
		if err != nil {
			t.Fatal(err)
		}
		if samePublicKey(creds.Current().Leaf.PublicKey, old.Current().Leaf.PublicKey) {
			t.Error("the key that somebody else may have is still in use")
		}
	})
}
