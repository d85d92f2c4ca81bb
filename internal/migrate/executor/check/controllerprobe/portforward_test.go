package controllerprobe

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/testing/portforwardtest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// The kubeconfig of an access proxy does not have the cluster's CA.
func TestKopsControllerIsVerifiedWithTheCAOfTheStateStore(t *testing.T) {
	const name = "atlas.k8s.local"
	ca := testca.New(t)
	controller := httptest.NewUnstartedServer(http.NotFoundHandler())
	controller.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, kops.ControllerPrefix+name)}}
	controller.Config.ErrorLog = log.New(io.Discard, "", 0)
	controller.StartTLS()
	defer controller.Close()
	_, port, _ := net.SplitHostPort(controller.Listener.Addr().String())
	api := portforwardtest.Start()
	defer api.Close()
	api.Ports = map[string]string{strconv.Itoa(kops.ControllerPort): port}
	via := kube.Config{Kubeconfig: filepath.Join(t.TempDir(), "config")}
	if err := os.WriteFile(via.Kubeconfig, api.Kubeconfig(), 0o600); err != nil {
		t.Fatal(err)
	}

	for wantError, bundle := range map[string][]byte{"": ca.PEM(), "unknown authority": testca.New(t).PEM(), "no node configuration": nil} {
		targets := []cloud.Target{{ID: "i-1", Health: cloud.TargetUnhealthy}}
		seen := &cloud.Observation{
			Cloud: cluster.AWS,
			Groups: []cloud.Group{{
				Role: cluster.RoleControlPlane, Template: cloud.Template{Boot: &cloud.BootConfig{KopsVersion: "1.35.1"}},
				Instances: []cloud.Instance{{ID: "i-1", Addr: netip.MustParseAddr("10.0.0.1"), State: "running", Generation: cloud.GenerationNew}},
			}},
			LoadBalancers: []cloud.LoadBalancer{{Listeners: []cloud.Listener{{Port: kops.ControllerPort, Check: "HTTPS /healthz", Targets: targets}}}},
		}
		cache := Cache{Prober: PortForward{Cluster: name, CABundle: bundle, Via: via}}
		err := cache.MarkAnswering(t.Context(), seen)
		if got := targets[0]; got.Answers != (wantError == "") || !strings.Contains(got.ProbeError, wantError) || (err != nil) != (bundle == nil) {
			t.Errorf("the target is %+v, and the error %v; want the probe's error %q", got, err, wantError)
		}
	}
}
