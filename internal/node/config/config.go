// Package config reads, completes and validates the configuration of the node daemon, and
// checks the files that it names.
package config

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

// The default ports. kOps uses none of them, so both can run on a node at once.
const (
	MeshPort      = 7946 // gossip among peers
	DiscoveryPort = 7947 // worker-facing API on control-plane nodes
	StatusPort    = 7948 // metrics, health and status, on loopback
)

// Config is one node's configuration, normally /etc/muster/node.yaml. Paths in
// it may be relative to the file.
type Config struct {
	// Cluster is the cluster's name, such as "atlas.k8s.local". Required.
	Cluster string `yaml:"cluster"`
	// Node is this node's name, unique in the cluster. Default, for files that are the same on many nodes: the hostname
	// (uname -n) in lowercase. Both names are lowercase DNS names, as in Kubernetes.
	Node string `yaml:"node"`
	// Role is control-plane or worker. Required.
	Role identity.Role `yaml:"role"`
	// StateDir keeps what must survive a restart: the node's identity
	// (node.key, node.crt, ca.crt), the last good endpoints, the hosts journal
	// and its lock. A control-plane node is given its identity there; a worker
	// enrols. Default /var/lib/muster.
	StateDir string `yaml:"stateDir,omitempty"`
	// CA is the file with the cluster's Muster CA certificate. Default: ca.crt
	// in StateDir, where there is one.
	CA string `yaml:"ca,omitempty"`
	// CAPin is the hash of the CA's public key, sha256:HEX. It lets a worker
	// boot without the CA's file: it learns the certificate when it enrols.
	CAPin string `yaml:"caPin,omitempty"`

	// Services are the names that this node resolves, at least one.
	Services []Service `yaml:"services"`

	Hosts         Hosts          `yaml:"hosts,omitempty"`
	Mesh          *Mesh          `yaml:"overlay,omitempty"`
	Discovery     *Discovery     `yaml:"discovery,omitempty"`
	EndpointSlice *EndpointSlice `yaml:"endpointSlice,omitempty"`
	Status        Status         `yaml:"status,omitempty"`
	Log           Log            `yaml:"log,omitempty"`
}

// AddrPort is a netip.AddrPort that YAML leaves out when it is not set.
type AddrPort struct{ netip.AddrPort }

// IsZero reports whether a is not set.
func (a AddrPort) IsZero() bool { return a == AddrPort{} }

// UnmarshalYAML returns errors with the line number only; decode adds the field's name.
func (a *AddrPort) UnmarshalYAML(n *yaml.Node) (err error) {
	if a.AddrPort, err = netip.ParseAddrPort(n.Value); err != nil {
		return &yaml.TypeError{Errors: []string{fmt.Sprintf("line %d: %v", n.Line, err)}}
	}
	return nil
}

// AddrPorts is a list of addresses with ports.
type AddrPorts []netip.AddrPort

// UnmarshalYAML reads the list element by element, for better errors.
func (l *AddrPorts) UnmarshalYAML(n *yaml.Node) error {
	var items []AddrPort
	if err := n.Decode(&items); err != nil {
		return err
	}
	*l = nil
	for _, a := range items {
		*l = append(*l, a.AddrPort)
	}
	return nil
}

// Prefixes is a list of networks.
type Prefixes []netip.Prefix

// UnmarshalYAML gives the list's errors the form of the decoder's.
func (l *Prefixes) UnmarshalYAML(n *yaml.Node) error {
	var items []netip.Prefix
	if err := n.Decode(&items); err != nil {
		return &yaml.TypeError{Errors: []string{fmt.Sprintf("line %d: %v", n.Line, err)}}
	}
	*l = items
	return nil
}

// Service is one of the cluster's DNS names and the sources of its servers.
type Service struct {
	// Name is the part before the cluster's name: "api.internal" or
	// "kops-controller.internal". Required.
	Name string `yaml:"name"`
	// Aliases are further names for the same servers, such as "api".
	Aliases []string `yaml:"aliases,omitempty"`
	// Check is the HTTPS path of the readiness check. Default /readyz.
	Check string `yaml:"check,omitempty"`
	// ServerName is what a server's certificate must carry. Default: the
	// service's full name.
	ServerName string `yaml:"serverName,omitempty"`
	// CA is the file with the CA that the servers' certificates chain to.
	// Default: the node's CA.
	CA string `yaml:"ca,omitempty"`
	// Certificate and Key are the client certificate files for health checks, such as the kubelet's, read at each
	// connection. Without them a server that rejects anonymous requests returns 401, ready or not, and counts as up.
	// Default: anonymous checks.
	Certificate string `yaml:"certificate,omitempty"`
	Key         string `yaml:"key,omitempty"`
	// LoadBalancer are addresses of a load balancer in front of the servers.
	LoadBalancer AddrPorts `yaml:"loadBalancer,omitempty"`
	// Addresses are the servers known when the node was configured.
	Addresses AddrPorts `yaml:"addresses,omitempty"`
	// SRV is the name of DNS records that list servers, such as _https._tcp.api.example.com. It is queried only while
	// no server is up, adds only servers with a valid certificate, and removes none.
	SRV string `yaml:"srv,omitempty"`
	// Prefer are networks whose servers this node uses first, such as those of its own zone. It orders the healthy
	// servers and excludes none; nodes that all prefer one server send all their load to it.
	Prefer Prefixes `yaml:"prefer,omitempty"`
	// AdoptPort, if set, makes the node take over the addresses that the block
	// of the hosts file has for the service when the daemon first finds any
	// there, with this port: those with which kOps brought the node up. They are
	// kept across restarts, and until they are found the block is left alone.
	// Workers only.
	AdoptPort uint16 `yaml:"adoptPort,omitempty"`
	// ResetConnections resets the connections that other programs on the node have to
	// a server that is down, while another is up. Default: true if AdoptPort is set.
	ResetConnections *bool `yaml:"resetConnections,omitempty"`
	// Publish is this node's own server. Control plane only. It is published
	// while Check answers there, and withdrawn as soon as it does not.
	Publish AddrPort `yaml:"publish,omitempty"`
	// Balance is where the local balancer listens; unset means none. It must
	// be a loopback address.
	Balance AddrPort `yaml:"balance,omitempty"`
}

// ResetsConnections reports whether the node resets other programs' connections to a server that is down.
func (s Service) ResetsConnections() bool {
	if s.ResetConnections != nil {
		return *s.ResetConnections
	}
	return s.AdoptPort != 0
}

// Hosts configures the hosts file that the node maintains.
type Hosts struct {
	// Path is the hosts file. Default /etc/hosts.
	Path string `yaml:"path,omitempty"`
	// Disabled leaves the file alone.
	Disabled bool `yaml:"disabled,omitempty"`
}

// Mesh configures the gossip mesh. Only muster-peer has one.
type Mesh struct {
	// Listen is the address for TCP and UDP. Required; port default 7946.
	Listen AddrPort `yaml:"listen"`
	// Keyring is the file with the mesh's keys, one base64 line each, the first for sending. It is reloaded when it
	// changes. Required.
	Keyring string `yaml:"keyring"`
	// Seeds are peers to join through.
	Seeds AddrPorts `yaml:"seeds,omitempty"`
	// SeedsFile holds further seeds, one ADDRESS:PORT a line, re-read on
	// every round.
	SeedsFile string `yaml:"seedsFile,omitempty"`
	// Networks bound the addresses that records may carry. Empty means any.
	Networks Prefixes `yaml:"networks,omitempty"`
}

// Discovery configures the server and the client of the worker-facing API.
type Discovery struct {
	// Listen makes a control-plane node serve enrolment and endpoints here.
	Listen AddrPort `yaml:"listen,omitempty"`
	// CAKey is the CA's key file. A server without one does not enrol.
	CAKey string `yaml:"caKey,omitempty"`
	// Tokens is the file of enrolment tokens.
	Tokens string `yaml:"tokens,omitempty"`
	// Servers are where a worker finds the API when it boots: a load
	// balancer, control-plane nodes, or both.
	Servers AddrPorts `yaml:"servers,omitempty"`
	// TokenFile is the file with a worker's one-time token.
	TokenFile string `yaml:"tokenFile,omitempty"`
}

// EndpointSlice makes the node watch the kubernetes EndpointSlice, which is how a control-plane node finds the others
// without a gossip mesh.
type EndpointSlice struct {
	// Service is the name of the service whose servers are API servers and
	// whose endpoints the slice lists. Default api.internal.
	Service string `yaml:"service,omitempty"`
	// Certificate and Key are files that authenticate to the API server, read at each
	// connection, so that they may be renewed, or come after the daemon. Default: the
	// node's identity.
	Certificate string `yaml:"certificate,omitempty"`
	Key         string `yaml:"key,omitempty"`
	// TokenFile holds a bearer token instead.
	TokenFile string `yaml:"tokenFile,omitempty"`
	// Standby uses the slice's servers only while none of the service's addresses is up.
	Standby bool `yaml:"standby,omitempty"`
}

// Status says where metrics, health and status are served.
type Status struct {
	// Listen is a TCP address. Default 127.0.0.1:7948, unless Socket is set.
	Listen AddrPort `yaml:"listen,omitempty"`
	// Socket is the path of a Unix socket, which only its owner may open.
	Socket string `yaml:"socket,omitempty"`
}

// Log configures the daemon's own log.
type Log struct {
	// Format is text (default) or json.
	Format string `yaml:"format,omitempty"`
	// Level is debug, info (default), warn or error.
	Level string `yaml:"level,omitempty"`
}

// Identity returns the node's identity.
func (c Config) Identity() identity.Identity {
	return identity.Identity{Cluster: c.Cluster, Role: c.Role, Node: c.Node}
}

// FullName returns the DNS name of a service or alias: name, followed by a dot and the cluster's name.
func (c Config) FullName(name string) string { return name + "." + c.Cluster }

// clusterNames are the only names that may be written to a hosts file, without the cluster's suffix. kOps publishes
// these three.
var clusterNames = []string{"api", "api.internal", "kops-controller.internal"}

// Pin returns the configured hash of the CA's public key, by which an enrolling worker verifies the CA; zero if unset.
func (c Config) Pin() (enrol.Pin, error) {
	if c.CAPin == "" {
		return enrol.Pin{}, nil
	}
	return enrol.ParsePin(c.CAPin)
}

// CAFile returns the file that holds the CA's certificate, or "" where the node
// has yet to learn it.
func (c Config) CAFile() string {
	if c.CA != "" {
		return c.CA
	}
	if path := c.EnrolledCAFile(); fileExists(path) {
		return path
	}
	return ""
}

// EnrolledCAFile is the file that enrolment writes the CA's certificate to.
func (c Config) EnrolledCAFile() string { return filepath.Join(c.StateDir, "ca.crt") }

// additionalCAFile is a file with further CAs, which are trusted for as long as it exists: during a CA rotation, nodes
// of the old and the new CA must trust each other.
func (c Config) additionalCAFile() string { return filepath.Join(c.StateDir, "ca.also.crt") }

// UsesEnrollment reports whether the node gets its identity, and the CA with it, from the
// control plane.
func (c Config) UsesEnrollment() bool {
	return c.Role == identity.Worker && c.Discovery != nil && len(c.Discovery.Servers) > 0
}

// WritableDirs returns the directories in which the daemon creates or replaces files.
func (c Config) WritableDirs() []string {
	dirs := []string{c.StateDir}
	if c.Discovery != nil && c.Discovery.Tokens != "" {
		dirs = append(dirs, filepath.Dir(c.Discovery.Tokens))
	}
	if c.Status.Socket != "" {
		dirs = append(dirs, filepath.Dir(c.Status.Socket))
	}
	return dirs
}

// MoveWritableDirs has the daemon use each of [Config.WritableDirs] by the name that to gives it.
func (c *Config) MoveWritableDirs(to func(dir string) string) {
	enrolled := c.EnrolledCAFile()
	c.StateDir = to(c.StateDir)
	for i := range c.Services {
		if c.Services[i].CA == enrolled { // which may not exist yet
			c.Services[i].CA = c.EnrolledCAFile()
		}
	}
	files := []*string{&c.Status.Socket}
	if c.Discovery != nil {
		files = append(files, &c.Discovery.Tokens)
	}
	for _, f := range files {
		if *f != "" {
			*f = filepath.Join(to(filepath.Dir(*f)), filepath.Base(*f))
		}
	}
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
