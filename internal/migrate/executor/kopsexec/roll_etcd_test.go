package kopsexec_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/portforwardtest"
)

// fakeEtcd says which members are down. If it is nil, none is.
type fakeEtcd func(netip.AddrPort) bool

func (isDown fakeEtcd) Probe(_ context.Context, members []netip.AddrPort) []error {
	results := make([]error, len(members))
	for n, member := range members {
		if isDown != nil && isDown(member) {
			results[n] = errors.New("connection refused")
		}
	}
	return results
}

//tier:full
func TestNoControlPlaneNodeIsTerminatedWhileAnEtcdClusterLacksAMember(t *testing.T) {
	t.Parallel()
	const cilium = "  networking: {cilium: {etcdManaged: true}}\n"
	// Each fault affects the new control-plane nodes.
	type fault func(c *kopsexec.Config, old []cloud.Instance)
	memberDown := func(port uint16) fault {
		return func(c *kopsexec.Config, old []cloud.Instance) {
			c.Etcd = fakeEtcd(func(m netip.AddrPort) bool {
				return m.Port() == port && !slices.ContainsFunc(old, func(i cloud.Instance) bool { return i.Addr == m.Addr() })
			})
		}
	}
	unhealthyTarget := func(c *kopsexec.Config, old []cloud.Instance) {
		c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) {
			l, _ := o.LoadBalancers[0].Listener(kops.CiliumEtcdPort)
			for n, target := range l.Targets {
				if !slices.ContainsFunc(old, func(i cloud.Instance) bool { return i.ID == target.ID }) {
					l.Targets[n].Health = cloud.TargetUnhealthy
				}
			}
		}}
	}
	for name, tt := range map[string]struct {
		kubernetes, etcd, fields string
		fault                    fault
		terminated               int
		stop                     string
	}{
		"events of Kubernetes 1.33":    {"1.33.4", "events", "", memberDown(kops.EventsEtcdPort), 1, "etcd cluster events that is known to work: connection refused"},
		"leases of Kubernetes 1.33":    {"1.33.4", "leases", "", memberDown(kops.LeasesEtcdPort), 1, "etcd cluster leases"},
		"cilium without a listener":    {"1.34.2", "cilium", "", memberDown(kops.CiliumEtcdPort), 1, "etcd cluster cilium"},
		"cilium's target is unhealthy": {"1.34.2", "cilium", cilium, unhealthyTarget, 1, "is unhealthy as a target of port 4003"},
		"no probe is possible":         {"1.34.2", "cilium", cilium, func(c *kopsexec.Config, _ []cloud.Instance) { c.Etcd = nil }, 0, "etcd cluster cilium"},
		"cilium works":                 {"1.33.4", "cilium", cilium, memberDown(0), 3, ""},
		"the API server covers events": {"1.34.2", "events", "", func(c *kopsexec.Config, _ []cloud.Instance) { c.Etcd = nil }, 3, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := setupWithoutBoots(t, &mem.Store{Name: "kops-state"}, nil, "")
				s.editObject("config", "  kubernetesVersion: 1.34.2\n", "  kubernetesVersion: "+tt.kubernetes+"\n  etcdClusters: [{name: main}, {name: "+tt.etcd+"}]\n"+tt.fields)
				s.markEtcdCreated("main", tt.etcd)
				s.poll = 20 * time.Second
				s.boot(s.poll)
				f := s.runToEndOf(plan.StepUpdateControlPlane)
				old, terminated := s.group("control-plane-a").Instances, 0
				r, progress := s.reconcileOnce(f, reconcile.Config{}, func(c *kopsexec.Config) {
					tt.fault(c, old)
					spyOn(func(call, _ string) {
						if call == "terminate" {
							terminated++
						}
					})(c)
				})
				if terminated != tt.terminated || (r.Ended == runstate.EndedDone) != (tt.stop == "") || !strings.Contains(r.Why, tt.stop) {
					t.Errorf("%+v after %d terminations; want %d, and the stop %q\n%s", r, terminated, tt.terminated, tt.stop, progress)
				}
			})
		})
	}
}

func TestOnlyAMemberThatAnswersAHandshakeWorks(t *testing.T) {
	// As etcd does, it wants a client certificate.
	serving := httptest.NewUnstartedServer(nil)
	serving.TLS, serving.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(io.Discard, "", 0)
	serving.StartTLS()
	defer serving.Close()
	// etcd listens, and accepts no connection, until it has joined a quorum.
	joining, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	api := portforwardtest.Start()
	defer api.Close()
	defer joining.Close()

	on := func(node string, l net.Listener) netip.AddrPort {
		return netip.AddrPortFrom(netip.MustParseAddr(node), netip.MustParseAddrPort(l.Addr().String()).Port())
	}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(kubeconfig, api.Kubeconfig(), 0o600); err != nil {
		t.Fatal(err)
	}
	prober := etcdguard.PortForward{Via: kube.Config{Kubeconfig: kubeconfig}}
	if err := prober.Probe(t.Context(), []netip.AddrPort{on("10.0.0.1", serving.Listener)})[0]; err != nil {
		t.Errorf("a member that serves: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	members := []netip.AddrPort{on("10.0.0.1", joining), on("10.0.0.2", serving.Listener)}
	for n, err := range prober.Probe(ctx, members) {
		if err == nil {
			t.Errorf("%s counts as working", members[n])
		}
	}
}
