package lab

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/lab/apiserver"
	"github.com/muster-dev/muster/internal/rehearse/lab/kubelet"
	"github.com/muster-dev/muster/internal/rehearse/lab/loadbalancer"
)

// ProcessVerb is the hidden subcommand of muster for the lab's own components: the API server, the load balancer and
// the fake kubelet.
const ProcessVerb = "lab-process"

// ProcessMain runs one of the lab's own components until ctx ends. args are its name and the path of its configuration.
func ProcessMain(ctx context.Context, args []string, log *slog.Logger) error {
	if len(args) != 2 {
		return fmt.Errorf("want COMPONENT CONFIG, got %d arguments", len(args))
	}
	data, err := os.ReadFile(args[1])
	if err != nil {
		return err
	}
	switch args[0] {
	case "apiserver":
		return decodeAndRun(data, func(cfg apiserver.Config) error {
			cfg.Log = log
			return apiserver.Run(ctx, cfg)
		})
	case "loadbalancer":
		return loadbalancer.Run(ctx, loadbalancer.Config{SettingsFile: args[1], StatusSocket: args[1] + ".sock", Log: log})
	case "kubelet":
		return decodeAndRun(data, func(cfg kubelet.Config) error { return kubelet.Run(ctx, cfg) })
	default:
		return fmt.Errorf("unknown lab component %q", args[0])
	}
}

func decodeAndRun[T any](data []byte, run func(T) error) error {
	var cfg T
	if err := json.Unmarshal(data, &cfg); err != nil {
		return err
	}
	return run(cfg)
}

// apiServerConfig configures a control-plane node's API server.
func (l *Lab) apiServerConfig(m *machine) apiserver.Config {
	return apiserver.Config{
		Name:         m.Name,
		Listen:       netip.AddrPortFrom(m.listenAddr(), APIPort),
		Advertise:    netip.AddrPortFrom(m.Addr, APIPort),
		CertFile:     m.path("apiserver.crt"),
		KeyFile:      m.path("apiserver.key"),
		ClientCAFile: l.path("pki/ca.crt"),
		StateDir:     l.path("etcd"),
	}
}

// apiServer returns the component that serves the API on control-plane nodes.
func (l *Lab) apiServer() Component {
	if l.cfg.Kubernetes.IsReal() {
		return KubeAPIServer
	}
	return APIServer
}

// apiName is the name in the API servers' certificates.
func (l *Lab) apiName() string { return kops.APIInternalPrefix + l.cfg.Cluster.Name }

// writeBalancerSettings writes the lab load balancer's listeners and targets, and waits until they are in effect.
func (l *Lab) writeBalancerSettings(ctx context.Context) error {
	layout := l.Layout()
	if !layout.LoadBalancer.IsValid() {
		return nil
	}
	listener := func(name string, port uint16, check loadbalancer.HealthCheck) loadbalancer.Listener {
		check.CAFile = l.path("pki/ca.crt")
		return loadbalancer.Listener{
			Name:        name,
			Listen:      netip.AddrPortFrom(layout.LoadBalancer, port),
			Targets:     layout.controlPlaneAddrs(port),
			HealthCheck: check,
		}
	}
	settings := loadbalancer.Settings{Listeners: []loadbalancer.Listener{
		listener("api", APIPort, loadbalancer.HealthCheck{Protocol: loadbalancer.HTTPS, ServerName: l.apiName()}),
	}}
	l.mu.Lock()
	if l.exposed {
		settings.Listeners = append(settings.Listeners, listener("discovery", config.DiscoveryPort,
			loadbalancer.HealthCheck{Protocol: loadbalancer.HTTPS, Path: "/healthz", ServerName: enrol.ServerName(l.cfg.Cluster.Name)}))
	}
	l.revision++
	settings.Revision = strconv.Itoa(l.revision)
	running := l.balancer != nil
	l.mu.Unlock()
	file := l.path("load-balancer.json")
	if err := loadbalancer.WriteSettings(file, settings); err != nil {
		return err
	}
	if !running {
		return nil // it will read them when it starts
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	_, err := loadbalancer.AwaitRevision(ctx, file+".sock", settings.Revision)
	return err
}

// issueAPIServerCert issues the certificate of a control-plane node's API server. It has no addresses, because
// clients verify the name. For legacy meshes it has kops-controller's name as well.
func (l *Lab) issueAPIServerCert(m *machine) error {
	name := l.cfg.Cluster.Name
	id := identity.Identity{Cluster: name, Role: identity.ControlPlane, Node: m.Name}
	options := enrol.IssueOptions{DNSNames: []string{kops.APIInternalPrefix + name, kops.APIPrefix + name, kops.ControllerPrefix + name}}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	der, err := l.ca.Issue(key.Public(), id, options)
	if err != nil {
		return err
	}
	return writeKeyPair(m.path("apiserver"), der, key)
}

// writeKeyPair writes the certificate to base.crt and the private key to base.key, in PEM.
func writeKeyPair(base string, der []byte, key crypto.Signer) error {
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(base+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644),
		os.WriteFile(base+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600),
	)
}

// caPin returns the pin of the CA, for a worker's boot configuration.
func (l *Lab) caPin() string { return enrol.PinOf(l.ca.Certificate).String() }

func (l *Lab) kubeletConfig(m *machine) kubelet.Config {
	layout := l.Layout()
	cfg := kubelet.Config{
		Node:        m.Name,
		ServerName:  l.apiName(),
		HostsFile:   m.hostsFile(),
		Port:        APIPort,
		CA:          l.path("pki/ca.crt"),
		Certificate: m.path("kubelet.crt"),
		Key:         m.path("kubelet.key"),
		Samples:     m.samplesFile(),
		Lease:       l.cfg.Kubernetes.IsReal(),
		Targets:     []probe.Target{{Path: probe.ByName, Port: APIPort}},
	}
	if cfg.Lease {
		cfg.Pause = kubernetesPause
	}
	for _, a := range layout.balancerAddrs(APIPort) {
		cfg.Targets = append(cfg.Targets, probe.Target{Path: probe.LoadBalancer, Addr: a})
	}
	if m.wanted[Agent] {
		cfg.Targets = append(cfg.Targets, probe.Target{Path: probe.LocalBalancer, Addr: m.localBalancerAddr(l)})
	}
	return cfg
}

// kubernetesPause is the pause between two probes with real API servers: each response costs them milliseconds of CPU
// time, and all run on one machine.
const kubernetesPause = 500 * time.Millisecond
