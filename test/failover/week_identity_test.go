//go:build binaries && full

package failover

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/testing/testca"
)

func (w *week) newCA(ctx context.Context, name string) error {
	w.ca = w.path(name)
	args := []string{"init", "--name", weekCluster, "--out", w.ca, "--hosts", "../hosts", "--api-ca", w.path(testca.CA), "--api-server-name", serverName}
	for _, m := range w.controlPlane {
		args = append(args, "--control-plane", m.Name+"="+m.IPv4.String())
	}
	return run(ctx, w.binary("muster"), args...)
}

// invite gives a worker a token of a control-plane node, and the configuration that comes with it.
func (w *week) invite(ctx context.Context, m, by *member) error {
	out := w.path("enrol-" + m.Name)
	defer os.RemoveAll(out)
	err := by.alone(func() error {
		return run(ctx, w.binary("muster"), "token", "create", "--dir", by.etc, "--node", m.Name, "--out", out, "--balance", balancer)
	})
	if err != nil {
		return err
	}
	return copyFiles(out, m.etc, "token", "node.yaml")
}

// reissue gives a node's certificate other dates, which stands for the months that pass.
func (w *week) reissue(m *member, at time.Time, lifetime time.Duration) error {
	ca, err := enrol.LoadCA(filepath.Join(w.ca, "ca.crt"), filepath.Join(w.ca, "ca.key"), weekCluster)
	if err != nil {
		return err
	}
	file := filepath.Join(m.state, "node.crt")
	pair, err := tls.LoadX509KeyPair(file, filepath.Join(m.state, "node.key"))
	if err != nil {
		return err
	}
	id, err := identity.FromCertificate(pair.Leaf)
	if err != nil {
		return err
	}
	der, err := ca.Issue(pair.Leaf.PublicKey, id, enrol.IssueOptions{Now: at, Lifetime: lifetime, DNSNames: pair.Leaf.DNSNames})
	if err != nil {
		return err
	}
	return replace(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// fresh reports whether a node has a certificate that the cluster has issued, and not reissue.
func fresh(r status.Report) bool {
	return r.Expires != nil && time.Until(*r.Expires) > enrol.DefaultLifetime/2
}

// expireWorker has the certificate of a running worker expire, and then gives it a token.
func (w *week) expireWorker(ctx context.Context, m *member, size float64) error {
	if !w.authority.TryRLock() {
		return errNotNow
	}
	defer w.authority.RUnlock()
	if err := os.Remove(filepath.Join(m.etc, "token")); err != nil {
		return err
	}
	// The daemon looks at the file now and then, and takes none that has expired.
	err := until(ctx, func() error {
		r, now, err := m.status()
		switch {
		case err != nil:
			return err
		case fresh(r):
			return errors.Join(errors.New("it keeps its certificate"), w.reissue(m, now, 3*time.Second))
		case !now.After(*r.Expires) || len(r.Problems) == 0:
			return errors.New("it does not say that its certificate has expired")
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := w.invite(ctx, m, w.controlPlane[int(size*float64(len(w.controlPlane)))]); err != nil {
		return err
	}
	return m.await(ctx, "a new certificate", fresh)
}

// expireControlPlane restarts a daemon with a certificate that has expired, or is due.
func (w *week) expireControlPlane(ctx context.Context, m *member, size float64) error {
	if !w.authority.TryRLock() {
		return errNotNow
	}
	defer w.authority.RUnlock()
	if err := w.reissue(m, time.Now().Add(-2*time.Minute), between(time.Minute, 3*time.Minute, size)); err != nil {
		return err
	}
	if err := w.restart(ctx, m); err != nil {
		return err
	}
	return m.await(ctx, "a new certificate", fresh)
}

// changeCA takes the steps of docs/daemons/identity.md.
func (w *week) changeCA(ctx context.Context) error {
	w.authority.Lock()
	defer w.authority.Unlock()
	old := w.ca
	if err := w.newCA(ctx, "new"); err != nil {
		return err
	}
	also := func(m *member) string { return filepath.Join(m.etc, "ca.also.crt") }
	move := func(m *member) error {
		return errors.Join(copyFile(filepath.Join(old, "ca.crt"), also(m)),
			copyFiles(filepath.Join(w.ca, "nodes", m.Name), m.etc, "node.key", "node.crt", "ca.crt", "ca.key"), w.restart(ctx, m))
	}
	for _, step := range []struct {
		on []*member
		do func(*member) error
	}{
		{w.renewing(), func(m *member) error { w.diary.count("worker_renewed"); return m.await(ctx, "the renewal", fresh) }},
		{w.controlPlane, func(m *member) error {
			return errors.Join(copyFile(filepath.Join(w.ca, "ca.crt"), also(m)), w.restart(ctx, m))
		}},
		{w.controlPlane[:1], move},
		{w.workers, func(m *member) error { return w.invite(ctx, m, w.controlPlane[0]) }},
		{w.workers, func(m *member) error {
			return m.await(ctx, "the new CA", func(status.Report) bool {
				return run(ctx, "cmp", filepath.Join(w.ca, "ca.crt"), filepath.Join(m.state, "ca.crt")) == nil
			})
		}},
		{w.controlPlane[1:], move},
		{w.controlPlane, func(m *member) error { return errors.Join(os.Remove(also(m)), w.restart(ctx, m)) }},
	} {
		for _, m := range step.on {
			if err := m.alone(func() error { return step.do(m) }); err != nil {
				return err
			}
		}
	}
	w.diary.count("ca_changed")
	return nil
}
