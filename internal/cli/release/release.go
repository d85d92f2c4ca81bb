// Package release knows the files that are published together with this build of muster.
//
// make dist links the checksums of the node binaries and the digest of the agent's image into muster. Whoever trusts a muster
// binary can therefore trust what nodes download, from any server: muster never asks a server for a checksum.
package release

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/node/daemon"
)

// Releases are published by the repository that the module path names.
const (
	owner = "muster-dev"
	// Repository is the URL of Muster's repository.
	Repository = "https://github.com/" + owner + "/muster"
	// Registry has a repository of images for each binary.
	Registry = "ghcr.io/" + owner
)

// The node binaries.
const (
	Agent = "muster-agent"
	Peer  = "muster-peer"
)

// AgentImage is the key of the agent's image in [Checksums].
const AgentImage = Agent + "-image"

// FileName returns the name under which a node binary is published for an architecture.
func FileName(binary, arch string) string { return binary + "-linux-" + arch }

// Checksums are SHA-256 hashes in hexadecimal, by [FileName] or [AgentImage].
type Checksums map[string]string

// String returns the form that the linker is given.
func (c Checksums) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		pairs = append(pairs, name+":"+c[name])
	}
	return strings.Join(pairs, ",")
}

func parseChecksums(text string) Checksums {
	c := Checksums{}
	for pair := range strings.SplitSeq(text, ",") {
		if name, sum, ok := strings.Cut(pair, ":"); ok {
			c[name] = sum
		}
	}
	return c
}

// checksums is set by the linker; see .goreleaser.yaml.
var checksums string

// A Release is a version of Muster and its files.
type Release struct {
	Version   string // such as v1.2.3
	Checksums Checksums
}

// Current returns the release of the running binary. It has no checksums unless make dist built the binary.
func Current() Release {
	return Release{Version: daemon.Version(), Checksums: parseChecksums(checksums)}
}

// Errors of [Release.Binaries].
var (
	ErrNoChecksums = errors.New("this muster was built from source and has no checksums of node binaries")
	ErrSnapshot    = errors.New("this muster is a snapshot, whose node binaries are not published")
)

// isSnapshot reports whether make dist built the release from a commit without a tag.
func (r Release) isSnapshot() bool { return strings.Contains(r.Version, "-snapshot") }

// Binaries returns where nodes download a binary, for each architecture. mirror is the URL of a directory with the release's
// files, or empty for the published release.
func (r Release) Binaries(binary, mirror string) ([]kopshook.Binary, error) {
	dir := strings.TrimSuffix(mirror, "/")
	if mirror == "" {
		dir = Repository + "/releases/download/" + r.Version
	}
	var all []kopshook.Binary
	for _, arch := range kopshook.Architectures() {
		name := FileName(binary, arch)
		if sum, ok := r.Checksums[name]; ok {
			all = append(all, kopshook.Binary{Arch: arch, URL: dir + "/" + name, SHA256: sum})
		}
	}
	switch {
	case len(all) == 0:
		return nil, ErrNoChecksums
	case mirror == "" && r.isSnapshot():
		return nil, ErrSnapshot
	}
	return all, nil
}

// AgentImage returns the published image of muster-agent, pinned by its digest. It is empty if there is none.
func (r Release) AgentImage() string {
	digest, ok := r.Checksums[AgentImage]
	if !ok || r.isSnapshot() {
		return ""
	}
	return fmt.Sprintf("%s/%s:%s@sha256:%s", Registry, Agent, r.Version, digest)
}
