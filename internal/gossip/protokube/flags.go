package protokube

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/disk/secretfile"
	"github.com/muster-dev/muster/internal/gossip/netaddr"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/node/config"
)

// Verb selects this mode; so does any of protokube's flags.
const Verb = "protokube"

const usage = `%[1]s can replace kOps's protokube. It joins the cluster's gossip on
protokube's ports, interoperates with protokube on other nodes, and writes the
records that it accepts to the same block in the hosts file.

  %[1]s takeover --help    replace protokube on a kOps node
  %[1]s release --help     restore protokube
  %[1]s [protokube] FLAGS  run as protokube; any flag below implies this

protokube's flags, with its defaults:
  --cloud NAME                the cloud API that provides the defaults of
                              --node-name, --cluster and --seeds; metal has none
  --containerized             the node's root is mounted at /rootfs
  --gossip                    join the gossip mesh; on by default, except with
                              --master and no seeds
  --gossip-protocol mesh      the primary protocol: mesh or memberlist
  --gossip-listen 0.0.0.0:3999
  --gossip-secret SECRET      readable by every user on the node; prefer
                              --gossip-secret-file
  --gossip-protocol-secondary memberlist
  --gossip-listen-secondary 0.0.0.0:4000
                              an empty protocol disables the secondary mesh
  --gossip-secret-secondary SECRET
  --cluster-id NAME           the same as --cluster
  --master                    a control-plane node of kOps 1.35 or older; runs
                              these two tasks every minute, using $KUBECONFIG:
  --channels URL,...          apply these add-ons with /opt/kops/bin/channels
  --bootstrap-master-node-labels
                              maintain the control-plane labels of --node-name
  --dns-internal-suffix, --dns-update-interval, --remove-dns-names, --zone, -z
                              ignored, as are protokube's logging flags

Additional flags of %[1]s:
  --gossip-secret-file FILE   read the secret from a file with mode 0600
  --gossip-secret-secondary-file FILE
  --node-name NAME            this peer's unique name (default: the instance's
                              name in the cloud API)
  --cluster NAME              the cluster's name (default: from the instance's
                              tags)
  --seeds ADDRESS[:PORT],...  peers to contact first; the port is the primary
                              mesh's (default: the cluster's instances in the
                              cloud API)
  --seeds-file FILE           more seeds, one per line; reread while running
  --networks CIDR,...         accept only addresses in these networks (default:
                              private networks and this node's own; list other
                              subnets that have public addresses)
  --names NAME,...            names to write to the hosts file: api.internal,
                              api, kops-controller.internal (default: all
                              subdomains of the cluster's name)
  --publish NAME=ADDRESS[:PORT][/PATH]
                              publish this node's server under NAME while PATH
                              responds over HTTPS (default: 443/readyz; for
                              kops-controller.internal, 3988/healthz).
                              Repeatable. Do not use it with dns-controller,
                              which writes the same records
  --ca FILE                   the CA of the servers' certificates (default:
                              kOps's file on the node). With a CA, a server that
                              a record omits is kept while it responds
  --hosts-file FILE           default /etc/hosts
  --state-dir DIR             default /var/lib/muster
  --status ADDRESS:PORT | PATH | off
                              where to serve status and metrics; PATH is a Unix
                              socket (default 127.0.0.1:7948)

Gossip is deprecated: kOps 1.36 is the last release that supports it.
To rehearse the migration, run muster rehearse -f cluster.yaml --to none.

exit codes: 0 done, 1 failed, 2 usage or bad input
`

// IsSelected reports whether args ask to run in protokube's place, by the verb protokube or by any of its flags.
func IsSelected(args []string) bool {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		return args[0] == Verb // another verb may have a flag of the same name, such as hold --status
	}
	var f commandLine
	known := f.flagSet()
	for _, arg := range args {
		if arg == "--" || !strings.HasPrefix(arg, "-") {
			continue
		}
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if known.Lookup(name) != nil && !slices.Contains(klogFlags, name) {
			return true
		}
	}
	return false
}

// commandLine has the flags as given.
type commandLine struct {
	cfg                       Config
	containerized, gossip     bool
	listen, listenSecondary   string
	secret, secretSecondary   string
	secretFile, secondaryFile string
	names, publish            []string
	hosts, status             string
	kops                      kopsFlags

	defaultNetworks bool           // --networks was not given
	ownNetworks     []netip.Prefix // of this machine, if defaultNetworks is set
}

func (p *commandLine) flagSet() *flag.FlagSet {
	f := flag.NewFlagSet(Verb, flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.StringVar(&p.cfg.Cloud, "cloud", "", "")
	f.BoolVar(&p.containerized, "containerized", false, "")
	f.BoolVar(&p.gossip, "gossip", true, "")
	f.StringVar((*string)(&p.cfg.Primary.Protocol), "gossip-protocol", string(cluster.ProtocolMesh), "")
	f.StringVar(&p.listen, "gossip-listen", fmt.Sprint("0.0.0.0:", kops.ProtokubeWeavePort), "")
	f.StringVar(&p.secret, "gossip-secret", "", "")
	f.StringVar((*string)(&p.cfg.Secondary.Protocol), "gossip-protocol-secondary", string(cluster.ProtocolMemberlist), "")
	f.StringVar(&p.listenSecondary, "gossip-listen-secondary", fmt.Sprint("0.0.0.0:", kops.ProtokubeMemberlistPort), "")
	f.StringVar(&p.secretSecondary, "gossip-secret-secondary", "", "")

	f.StringVar(&p.secretFile, "gossip-secret-file", "", "")
	f.StringVar(&p.secondaryFile, "gossip-secret-secondary-file", "", "")
	f.StringVar(&p.cfg.Node, "node-name", "", "")
	f.StringVar(&p.cfg.Cluster, "cluster", "", "")
	f.Func("seeds", "", commaSeparated(func(text string) error {
		addr, err := netaddr.ParseSeed(text)
		p.cfg.Seeds = append(p.cfg.Seeds, addr)
		return err
	}))
	f.StringVar(&p.cfg.SeedsFile, "seeds-file", "", "")
	f.Func("networks", "", commaSeparated(func(text string) error {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return fmt.Errorf("%q is not a network such as 10.0.0.0/16", text)
		}
		p.cfg.Networks = append(p.cfg.Networks, network.Masked())
		return nil
	}))
	f.Func("names", "", commaSeparated(func(text string) error {
		p.names = append(p.names, text)
		return nil
	}))
	f.Func("publish", "", func(text string) error {
		p.publish = append(p.publish, text)
		return nil
	})
	f.StringVar(&p.cfg.CA, "ca", "", "")
	f.StringVar(&p.hosts, "hosts-file", "", "")
	f.StringVar(&p.cfg.StateDir, "state-dir", "/var/lib/muster", "")
	f.StringVar(&p.status, "status", fmt.Sprintf("127.0.0.1:%d", config.StatusPort), "")

	f.IntVar(&p.cfg.Verbosity, "v", 0, "")
	p.kops.register(f)
	return f
}

// commaSeparated returns a flag's set function that calls add for every element of a comma-separated list.
func commaSeparated(add func(string) error) func(string) error {
	return func(list string) error {
		for text := range strings.SplitSeq(list, ",") {
			if err := add(strings.TrimSpace(text)); err != nil {
				return err
			}
		}
		return nil
	}
}

// parseArgs parses a command line, and queries the cloud for what it leaves open. For --help the error is
// flag.ErrHelp.
func parseArgs(ctx context.Context, args []string, clouds Clouds) (Config, error) {
	return parseArgsAt(ctx, args, clouds, netaddr.Uplink)
}

// parseArgsAt parses a command line and asks the cloud for the rest. localPrefixes returns this machine's addresses.
func parseArgsAt(ctx context.Context, args []string, clouds Clouds, localPrefixes func() ([]netip.Prefix, error)) (Config, error) {
	p, err := parseFlags(args, localPrefixes)
	if err != nil {
		return Config{}, err
	}
	return p.resolve(ctx, clouds)
}

// parseFlags parses a command line without querying the cloud.
func parseFlags(args []string, localPrefixes func() ([]netip.Prefix, error)) (*commandLine, error) {
	if len(args) > 0 && args[0] == Verb {
		args = args[1:]
	}
	p := new(commandLine)
	f := p.flagSet()
	if err := f.Parse(withoutRestOfSecrets(args)); err != nil {
		return nil, err
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	p.cfg.Cluster = cmp.Or(p.cfg.Cluster, p.kops.clusterID)
	p.cfg.allGossip = hasOldFlags(f)
	p.gossip = p.isGossipEnabled(f)
	if p.defaultNetworks = len(p.cfg.Networks) == 0; p.gossip && p.defaultNetworks {
		// If the machine's own networks are unknown, the private networks have to do.
		p.ownNetworks, _ = localPrefixes()
		p.cfg.Networks = defaultNetworks(p.ownNetworks)
	}
	return p, nil
}

// resolve returns the configuration, for which it queries the cloud for what the flags leave open.
func (p *commandLine) resolve(ctx context.Context, clouds Clouds) (Config, error) {
	if !p.gossip {
		return p.addonsOnlyConfig()
	}
	var err error
	if p.cfg, err = p.cfg.completeFromCloud(ctx, clouds); err != nil {
		return Config{}, err
	}
	cfg, err := p.config()
	if err != nil {
		return Config{}, err
	}
	if err := cfg.validate(); err != nil || !p.defaultNetworks {
		return cfg, err
	}
	return cfg, cfg.checkNetworks(ctx, p.ownNetworks)
}

// isGossipEnabled reports whether the node takes part in gossip. kOps 1.35 and older run protokube on the control plane
// of every cluster, and pass --gossip only in gossip clusters: elsewhere a mesh without a secret would let anybody
// write the hosts file.
func (p *commandLine) isGossipEnabled(parsed *flag.FlagSet) bool {
	explicit := len(p.cfg.Seeds) > 0 || p.cfg.SeedsFile != ""
	parsed.Visit(func(f *flag.Flag) { explicit = explicit || f.Name == "gossip" })
	return p.gossip && (explicit || !p.kops.master)
}

// addonsOnlyConfig returns the configuration of a node that does not gossip.
func (p *commandLine) addonsOnlyConfig() (Config, error) {
	switch {
	case !p.kops.master:
		return Config{}, errors.New("--gossip=false: muster-peer has nothing to do on a worker without gossip; run muster-agent instead")
	case p.kops.labels && p.cfg.Node == "":
		return Config{}, errors.New("--bootstrap-master-node-labels needs --node-name, the node's name in Kubernetes")
	}
	cfg := Config{Cluster: p.cfg.Cluster, Node: p.cfg.Node, StateDir: p.cfg.StateDir, Verbosity: p.cfg.Verbosity, Addons: p.kops.addonsConfig(p.cfg.Node), AddonsOnly: true}
	var err error
	cfg.Status, err = parseStatusFlag(p.status)
	return cfg, err
}

// config converts the flags to the Config of a node that gossips, with defaults and secrets. It queries no cloud API.
func (p *commandLine) config() (Config, error) {
	cfg := p.cfg
	cfg.Addons = p.kops.addonsConfig(cfg.Node)
	cfg.watch = true
	cfg.CA = cmp.Or(cfg.CA, kopsCA())
	cfg.Cluster = strings.ToLower(strings.TrimSuffix(cfg.Cluster, "."))
	cfg.HostsFile = p.hosts
	if p.hosts == "" {
		cfg.HostsFile = "/etc/hosts"
		if p.containerized {
			cfg.HostsFile = "/rootfs/etc/hosts"
		}
	}
	var errs []error
	note := func(err error) { errs = append(errs, err) }
	for _, path := range []*string{&cfg.HostsFile, &cfg.StateDir} {
		abs, err := filepath.Abs(*path)
		note(err)
		*path = abs
	}
	var err error
	cfg.Primary.Listen, err = parseListenAddr("--gossip-listen", p.listen)
	note(err)
	cfg.Primary.Secret, err = readSecret("--gossip-secret", p.secret, p.secretFile)
	note(err)
	if cfg.Secondary.Protocol != "" {
		cfg.Secondary.Listen, err = parseListenAddr("--gossip-listen-secondary", p.listenSecondary)
		note(err)
		cfg.Secondary.Secret, err = readSecret("--gossip-secret-secondary", p.secretSecondary, p.secondaryFile)
		note(err)
	}
	for flag, value := range map[string]string{"--gossip-secret": p.secret, "--gossip-secret-secondary": p.secretSecondary} {
		if value != "" {
			cfg.secretFlags = append(cfg.secretFlags, flag)
		}
	}
	for _, name := range p.names {
		cfg.Names = append(cfg.Names, cfg.fullName(name))
	}
	for _, text := range p.publish {
		publication, err := cfg.parsePublication(text)
		note(err)
		cfg.Publish = append(cfg.Publish, publication)
	}
	cfg.Status, err = parseStatusFlag(p.status)
	note(err)
	cfg.ConnLimit, err = parseConnLimit(os.Getenv(connLimitEnv))
	note(err)
	return cfg.withDefaults(), errors.Join(errs...)
}

// parseListenAddr parses a listen address. No host means any address, as for protokube.
func parseListenAddr(flag, text string) (netip.AddrPort, error) {
	if strings.HasPrefix(text, ":") {
		text = "[::]" + text
	}
	addr, err := netip.ParseAddrPort(text)
	if err != nil || addr.Port() == 0 {
		return addr, fmt.Errorf("%s %q: want ADDRESS:PORT", flag, text)
	}
	return addr, nil
}

// maxSecret bounds a secret's file.
const maxSecret = 4 << 10

// readSecret returns a secret from its flag or its file.
func readSecret(flag, value, file string) ([]byte, error) {
	switch {
	case file == "":
		return []byte(value), nil
	case value != "":
		return nil, fmt.Errorf("%s and %s-file are both set; pass only the file", flag, flag)
	}
	data, err := secretfile.Read(file, maxSecret)
	if err != nil {
		return nil, fmt.Errorf("%s-file: %w", flag, err)
	}
	return []byte(strings.TrimRight(string(data), "\r\n")), nil
}

// fullName appends the cluster's name unless name has it.
func (c Config) fullName(name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if c.Cluster == "" || strings.HasSuffix(name, "."+c.Cluster) {
		return name
	}
	return name + "." + c.Cluster
}

// parsePublication parses NAME=ADDRESS[:PORT][/PATH].
func (c Config) parsePublication(text string) (p Publication, err error) {
	name, rest, found := strings.Cut(text, "=")
	where, path, _ := strings.Cut(rest, "/")
	p = Publication{Name: c.fullName(name), Path: "/" + path}
	p.Addr, err = netaddr.ParseSeed(where)
	if !found || name == "" || err != nil || p.Addr.Addr().Zone() != "" {
		return p, fmt.Errorf("--publish %q: want NAME=ADDRESS[:PORT][/PATH]", text)
	}
	port, usual := defaultPort(p.Name)
	if p.Addr.Port() == 0 {
		p.Addr = netip.AddrPortFrom(p.Addr.Addr().Unmap(), port)
	}
	if path == "" {
		p.Path = usual
	}
	return p, nil
}

// defaultPort returns the port of a name's servers in kOps, and the path of their readiness check.
func defaultPort(name string) (port uint16, path string) {
	if strings.HasPrefix(name, "kops-controller.internal") {
		return kops.ControllerPort, "/healthz"
	}
	return 443, "/readyz"
}

func parseStatusFlag(text string) (config.Status, error) {
	switch {
	case text == "off":
		return config.Status{}, nil
	case strings.HasPrefix(text, "/"):
		at := config.Status{Socket: text}
		if err := at.Check(); err != nil {
			return config.Status{}, fmt.Errorf("--status: %w", err)
		}
		return at, nil
	}
	addr, err := netip.ParseAddrPort(text)
	if err != nil {
		return config.Status{}, fmt.Errorf("--status %q: want ADDRESS:PORT, the path of a socket, or off", text)
	}
	return config.Status{Listen: config.AddrPort{AddrPort: addr}}, nil
}
