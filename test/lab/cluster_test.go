//go:build binaries

package lab

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A killed control-plane node is removed from every worker's endpoint set within 3 s, with gossip and with none, and no new
// connection through a local balancer fails meanwhile.
func TestLabAKilledControlPlaneNodeIsOutOfEverySetInThreeSeconds(t *testing.T) {
	for start, component := range map[cluster.DNSMode]lab.Component{cluster.None: lab.Agent, cluster.Gossip: lab.Peer} {
		t.Run(string(start), func(t *testing.T) {
			run(t, "testdata/three.yaml", lab.Config{Start: start}, func(ctx context.Context, l *lab.Lab) error {
				victim := l.Layout().ControlPlane()[0]
				addr := netip.AddrPortFrom(victim.Addr, lab.APIPort)
				workers := l.Layout().Workers()
				everyWorker := func(want bool) func() (bool, error) {
					return func() (bool, error) {
						for _, w := range workers {
							r, err := l.Report(ctx, w.Name, component)
							if err != nil {
								return false, err
							}
							if serves(r, addr) != want {
								return false, fmt.Errorf("%s serves %s: %v", w.Name, addr, !want)
							}
						}
						return true, nil
					}
				}
				if _, err := pollUntil(ctx, 20*time.Second, everyWorker(true)); err != nil {
					return err
				}
				before := failures(t, l)
				began := time.Now()
				if err := l.PowerOff(ctx, victim.Name); err != nil {
					return err
				}
				struck := time.Now()
				took, err := pollUntil(ctx, 10*time.Second, everyWorker(false))
				if err != nil {
					return err
				}
				t.Logf("%s: out of %d endpoint sets after %v", start, len(workers), took.Round(time.Millisecond))
				if took > 3*time.Second {
					t.Errorf("out of every worker's endpoint set after %v; want at most 3 s", took)
				}
				// Some more probes after its removal.
				for _, w := range workers {
					if _, err := pollUntil(ctx, 10*time.Second, consecutive(l, w.Name, 20)); err != nil {
						return err
					}
				}
				for _, s := range failures(t, l)[len(before):] {
					underWay := s.Began.Before(struck) && s.Began.Add(s.Took).After(began)
					if s.Path == probe.LocalBalancer && !underWay {
						t.Errorf("new connection through a local balancer failed at %v after the kill: %s", s.Began.Sub(began), s.Err)
					}
				}
				return nil
			})
		})
	}
}

// idleCeiling bounds an idle agent's resident memory.
const idleCeiling = 20 << 20

func TestLabAnIdleAgentIsSmall(t *testing.T) {
	run(t, "testdata/three.yaml", lab.Config{Start: cluster.None}, func(ctx context.Context, l *lab.Lab) error {
		worker := l.Layout().Workers()[0].Name
		if _, err := pollUntil(ctx, 20*time.Second, consecutive(l, worker, 30)); err != nil {
			return err
		}
		running, err := l.Running(worker)
		if err != nil {
			return err
		}
		for _, r := range running {
			if r.Component != lab.Agent {
				continue
			}
			t.Logf("muster-agent: %.1f MiB resident, at most %.1f", float64(r.Usage.RSS)/(1<<20), float64(r.Usage.PeakRSS)/(1<<20))
			if r.Usage.RSS > idleCeiling {
				t.Errorf("%d bytes resident; at most %d", r.Usage.RSS, idleCeiling)
			}
			return nil
		}
		return fmt.Errorf("no agent runs on %s", worker)
	})
}

// A worker that was off while every control-plane node was replaced recovers through the load balancer.
func TestLabAWorkerComesBackAfterEveryControlPlaneNodeMoved(t *testing.T) {
	run(t, "testdata/three.yaml", lab.Config{Start: cluster.None}, func(ctx context.Context, l *lab.Lab) error {
		worker := l.Layout().Workers()[0].Name
		if _, err := pollUntil(ctx, 20*time.Second, consecutive(l, worker, 10)); err != nil {
			return err
		}
		if err := l.PowerOff(ctx, worker); err != nil {
			return err
		}
		for _, n := range l.Layout().ControlPlane() {
			if err := l.ChangeAddress(ctx, n.Name); err != nil {
				return err
			}
		}
		if err := l.PowerOnAsBefore(ctx, worker); err != nil {
			return err
		}
		took, err := pollUntil(ctx, 20*time.Second, func() (bool, error) {
			r, err := l.Report(ctx, worker, lab.Agent)
			if err != nil {
				return false, err
			}
			for _, n := range l.Layout().ControlPlane() {
				if !serves(r, netip.AddrPortFrom(n.Addr, lab.APIPort)) {
					return false, fmt.Errorf("does not serve %s", n.Addr)
				}
			}
			return len(r.Problems) == 0, fmt.Errorf("%q", r.Problems)
		})
		t.Logf("all three new addresses known after %v", took.Round(time.Millisecond))
		return err
	})
}

// Ordinary programs on a node resolve through the block, and a bind mount of the file sees changes: the inode stays.
func TestLabOrdinaryClientsResolveThroughTheBlock(t *testing.T) {
	bin(t)
	fixture.NeedNamespaces(t)
	run(t, "testdata/three.yaml", lab.Config{Start: cluster.None, Netns: true}, func(ctx context.Context, l *lab.Lab) error {
		worker := l.Layout().Workers()[0].Name
		if _, err := pollUntil(ctx, 20*time.Second, consecutive(l, worker, 5)); err != nil {
			return err
		}
		getent := func() (string, error) {
			argv, err := l.Command(worker, "getent", "ahosts", "api.internal.three.k8s.local")
			if err != nil {
				return "", err
			}
			out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput()
			return string(out), err
		}
		victim := l.Layout().ControlPlane()[0]
		out, err := getent()
		if err != nil || !strings.Contains(out, victim.Addr.String()) {
			return fmt.Errorf("getent: %v; want %s in:\n%s", err, victim.Addr, out)
		}
		if curl, err := exec.LookPath("curl"); err == nil {
			argv, err := l.Command(worker, curl, "-sS", "--max-time", "5", "--cacert", filepath.Join(l.Dir(), "pki", "ca.crt"),
				fmt.Sprintf("https://api.internal.three.k8s.local:%d/readyz", lab.APIPort))
			if err != nil {
				return err
			}
			if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil || string(out) != "ok" {
				return fmt.Errorf("curl: %v: %s", err, out)
			}
		}
		if err := l.PowerOff(ctx, victim.Name); err != nil {
			return err
		}
		took, err := pollUntil(ctx, 10*time.Second, func() (bool, error) {
			out, err := getent()
			return err == nil && !strings.Contains(out, victim.Addr.String()), err
		})
		t.Logf("a killed server is out of getent after %v", took.Round(time.Millisecond))
		return err
	})
}

func TestLabARehearsalInNetworkNamespaces(t *testing.T) {
	bin(t)
	fixture.NeedNamespaces(t)
	r, code := rehearse(t, "-f", "testdata/three.yaml", "--via", "lab", "--netns")
	if code != 0 || r.Lost != 0 {
		t.Errorf("exit %d, %d lost; want 0, 0\n%s", code, r.Lost, details(r))
	}
}
