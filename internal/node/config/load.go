package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/disk/secretfile"
	"github.com/muster-dev/muster/internal/disk/strictyaml"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

// A ConfigError is an invalid configuration, as one line with the problem, its location and the fix.
type ConfigError struct {
	File string
	Err  error
}

func (e *ConfigError) Error() string { return e.File + ": " + OneLineOf(e.Err.Error()) }
func (e *ConfigError) Unwrap() error { return e.Err }

// OneLineOf renders joined errors on one line.
func OneLineOf(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }), "; ")
}

// maxConfig bounds a configuration file; the largest sensible one is a few KiB.
const maxConfig = 1 << 20

// LoadConfig reads and validates a configuration file. It returns all errors at once, as a [ConfigError].
func LoadConfig(path string) (Config, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Config{}, &ConfigError{path, errors.New("cannot read the node's configuration: no such file; create it, or pass its path with --config")}
	}
	if err != nil {
		return Config{}, &ConfigError{path, fmt.Errorf("cannot read the node's configuration: %w", withoutPath(err))}
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxConfig+1))
	if err != nil {
		return Config{}, &ConfigError{path, err}
	}
	if len(data) > maxConfig {
		return Config{}, &ConfigError{path, fmt.Errorf("larger than %d bytes; is this a node's configuration?", maxConfig)}
	}
	cfg, err := decode(data)
	if err != nil {
		return Config{}, &ConfigError{path, err}
	}
	if cfg.Node == "" {
		if cfg.Node, err = nodeNameFromHostname(os.Hostname()); err != nil {
			return Config{}, &ConfigError{path, err}
		}
	}
	if err := cfg.defaultAndValidate(); err != nil {
		return Config{}, &ConfigError{path, err}
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return Config{}, &ConfigError{path, err}
	}
	cfg.resolvePaths(filepath.Dir(abs))
	if err := cfg.Status.Check(); err != nil {
		return Config{}, &ConfigError{path, fmt.Errorf("status.socket: %w", err)}
	}
	return cfg, nil
}

// decode reads a configuration without defaults or validation.
func decode(data []byte) (Config, error) {
	cfg, err := strictyaml.Decode[Config](data, "a node's configuration")
	if errors.Is(err, strictyaml.ErrEmpty) {
		err = fmt.Errorf("%w; a node needs at least cluster, node, role and services", err)
	}
	return cfg, err
}

// nodeNameFromHostname lowercases the hostname, as the kubelet does.
func nodeNameFromHostname(name string, err error) (string, error) {
	if err != nil {
		return "", fmt.Errorf("node is not set, and the hostname is unavailable: %w", err)
	}
	lower := strings.ToLower(name)
	if enrol.CheckNodeName(lower) != nil {
		return "", fmt.Errorf("node is not set, and the hostname %q is not a DNS name; set node", name)
	}
	return lower, nil
}

// resolvePaths makes relative paths relative to the configuration's directory, so
// that a directory made on one machine can be copied to another.
func (c *Config) resolvePaths(dir string) {
	paths := []*string{&c.StateDir, &c.CA, &c.Hosts.Path, &c.Status.Socket}
	for i := range c.Services {
		paths = append(paths, &c.Services[i].CA, &c.Services[i].Certificate, &c.Services[i].Key)
	}
	if o := c.Mesh; o != nil {
		paths = append(paths, &o.Keyring, &o.SeedsFile)
	}
	if d := c.Discovery; d != nil {
		paths = append(paths, &d.CAKey, &d.Tokens, &d.TokenFile)
	}
	if s := c.EndpointSlice; s != nil {
		paths = append(paths, &s.Certificate, &s.Key, &s.TokenFile)
	}
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(dir, *p)
		}
	}
}

// withoutPath drops the path from a file error that will be prefixed with it.
func withoutPath(err error) error {
	if pe, ok := errors.AsType[*os.PathError](err); ok {
		return pe.Err
	}
	return err
}

func (c *Config) defaultAndValidate() error {
	c.setDefaults()
	return c.validate()
}

func (c *Config) setDefaults() {
	c.StateDir = cmp.Or(c.StateDir, "/var/lib/muster")
	c.Hosts.Path = cmp.Or(c.Hosts.Path, "/etc/hosts")
	if c.Status.Listen.IsZero() && c.Status.Socket == "" {
		c.Status.Listen = AddrPort{netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), StatusPort)}
	}
	c.Log.Format = cmp.Or(c.Log.Format, "text")
	c.Log.Level = cmp.Or(c.Log.Level, "info")
	for i := range c.Services {
		s := &c.Services[i]
		s.Check = cmp.Or(s.Check, "/readyz")
		s.ServerName = cmp.Or(s.ServerName, s.Name+"."+c.Cluster)
	}
	if c.EndpointSlice != nil {
		c.EndpointSlice.Service = cmp.Or(c.EndpointSlice.Service, "api.internal")
	}
}

// secretFiles returns the paths of the key files that the node needs, by the name of their configuration field.
func (c Config) secretFiles() map[string]string {
	files := make(map[string]string)
	if c.Mesh != nil {
		files["overlay.keyring"] = c.Mesh.Keyring
	}
	if c.Discovery != nil && c.Discovery.CAKey != "" {
		files["discovery.caKey"] = c.Discovery.CAKey
	}
	if c.Role == identity.ControlPlane {
		files["stateDir"] = filepath.Join(c.StateDir, "node.key")
	}
	return files
}

// CheckFiles reports files that the configuration names and that cannot be used, so that a daemon refuses to start
// instead of running degraded, or stopping after it has joined the gossip mesh.
func (c Config) CheckFiles() error {
	var errs []error
	for what, path := range map[string]string{"ca": c.CA, "hosts.path": c.hostsPathIfEnabled()} {
		if path == "" {
			continue
		}
		if info, err := os.Stat(path); what == "ca" && c.canStartWithoutCA() && errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			errs = append(errs, fmt.Errorf("%s %s: %w", what, path, withoutPath(err)))
		} else if !info.Mode().IsRegular() {
			errs = append(errs, fmt.Errorf("%s %s: not a regular file", what, path))
		}
	}
	if c.CAFile() == "" {
		if c.Role == identity.ControlPlane || c.Mesh != nil {
			errs = append(errs, fmt.Errorf("ca: no certificate at %s; copy the node's state directory from muster init", c.EnrolledCAFile()))
		} else if c.CAPin == "" {
			errs = append(errs, errors.New("ca is not set; set it to the CA's file, or set caPin and discovery.servers"))
		}
	}
	for what, path := range c.secretFiles() {
		if _, err := secretfile.Read(path, maxConfig); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", what, err))
		}
	}
	if c.Role == identity.ControlPlane && len(errs) == 0 { // otherwise the missing file is reported already
		if err := c.checkIdentity(); err != nil {
			errs = append(errs, err)
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(errs...)
}

// checkIdentity returns an error if a control-plane node has no usable identity. It cannot enroll: it needs the
// certificate from muster init.
func (c Config) checkIdentity() error {
	_, err := enrol.LoadCredentials(c.StateDir, c.Identity(), nil)
	if errors.Is(err, enrol.ErrExpired) && c.Discovery != nil && c.Discovery.CAKey != "" {
		return nil // the daemon reissues it with the local CA key
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("stateDir: no certificate at %s; copy the node's state directory from muster init", filepath.Join(c.StateDir, "node.crt"))
	}
	if err != nil {
		return fmt.Errorf("stateDir: %w; a control-plane node gets its certificate from muster init", err)
	}
	return nil
}

func (c Config) hostsPathIfEnabled() string {
	if c.Hosts.Disabled {
		return ""
	}
	return c.Hosts.Path
}
