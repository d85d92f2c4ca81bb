// Package bootconfig extracts an instance's boot configuration from the user-data of its template: kOps's boot YAML, the
// kOps release that wrote it, and the names of the secrets beside it.
//
// It unpacks gzip, base64, MIME multipart, shell scripts with a here-document or base64 text, cloud-init's write_files, and
// any nesting of these. It runs nothing: what only a shell could evaluate is an error, because an unreadable template is
// unknown, never fine.
//
// Invariants: the package is pure; it never panics on foreign bytes; input and unpacked data are bounded; the value of a
// secret is neither kept nor part of an error.
package bootconfig

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

const (
	// MaxInput is the largest user-data that is parsed, in bytes. Clouds allow 16 to 256 KiB.
	MaxInput = 1 << 20
	// MaxUnpacked bounds the sum of all unpacked data, in bytes.
	MaxUnpacked = 16 << 20
	// maxDepth bounds nesting.
	maxDepth = 8
	// maxHereDocs bounds here-documents, since each is searched for its end. A script of kOps has a few.
	maxHereDocs = 256
)

// fileName is the base name of the file that kOps's scripts write the boot YAML to.
const fileName = "kube_env.yaml"

// ErrEmpty says that there is no user-data.
var ErrEmpty = errors.New("user-data is empty: an instance would boot without kOps")

// Hash identifies user-data: hexadecimal SHA-256.
func Hash(userData []byte) string {
	sum := sha256.Sum256(userData)
	return hex.EncodeToString(sum[:])
}

// Parse reads user-data, raw or in the base64 of a cloud's API. Two different boot configurations are an error, as is one
// that cannot be read. Empty user-data is [ErrEmpty]. Errors are one line.
func Parse(userData []byte) (*cloud.BootConfig, error) {
	if len(userData) > MaxInput {
		return nil, fmt.Errorf("user-data has %d bytes, over the limit of %d", len(userData), MaxInput)
	}
	if len(strings.TrimSpace(string(userData))) == 0 {
		return nil, ErrEmpty
	}
	f := unpacker{left: MaxUnpacked, credentials: map[string]bool{}, releases: map[string]bool{}}
	if err := f.unpack(userData, 0); err != nil {
		return nil, err
	}
	if f.boot == nil {
		if len(f.wrappings) == 0 {
			f.wrappings = []string{"plain text"}
		}
		return nil, fmt.Errorf("user-data (%s) contains no %s", strings.Join(f.wrappings, ", "), fileName)
	}
	b, err := decode(f.boot)
	if err != nil {
		return nil, err
	}
	addBoothookAddresses(b, f.boothook)
	b.Hosts, b.PreservesHosts = f.hosts, f.preserves || f.boothook != ""
	b.Credentials = slices.Sorted(maps.Keys(f.credentials))
	if len(f.releases) == 1 {
		for r := range f.releases {
			b.KopsVersion = r
		}
	}
	return b, nil
}

// PathStore is the boot path of a control-plane node that does not gossip: it reads the state store and uses its own API server.
const PathStore cloud.BootPath = "state-store"

// PathOfRole is [Path] for a caller that knows whether the node's configuration has gossip.
func PathOfRole(b *cloud.BootConfig, role cluster.Role, gossips bool) cloud.BootPath {
	path := Path(b)
	if path == cloud.BootGossip && !gossips && (role == cluster.RoleControlPlane || role == cluster.RoleAPIServer) {
		return PathStore
	}
	return path
}

// Path returns how an instance with this boot configuration finds the control plane. With a state store and no server
// it is [cloud.BootGossip]; control-plane nodes boot like this in every DNS mode, so only the DNS mode tells whether
// they gossip. One address among the servers is enough for [cloud.BootAddresses], since servers are tried in turn. Nil,
// or a configuration with neither, is unknown.
func Path(b *cloud.BootConfig) cloud.BootPath {
	switch {
	case b == nil:
		return cloud.BootUnknown
	case len(b.Servers) == 0 && b.ConfigBase != "":
		return cloud.BootGossip
	}
	path := cloud.BootUnknown
	for _, s := range Servers(b) {
		u, err := url.Parse(s)
		if err != nil || u.Hostname() == "" {
			continue
		}
		if _, err := netip.ParseAddr(u.Hostname()); err == nil {
			return cloud.BootAddresses
		}
		path = cloud.BootName
	}
	return path
}
