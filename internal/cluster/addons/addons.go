// Package addons compares a kOps add-on channel with the manifests that it names.
//
// kOps's channels tool applies a manifest when the channel's manifestHash differs from the one recorded in the cluster, and then
// records the channel's hash. It never hashes the manifest (v1.36.2:channels/pkg/channels/addon.go:186), so a channel that is
// uploaded before its manifests makes the cluster keep the old ones.
//
// The package does no I/O.
package addons

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/spec"
)

// Addon is an entry of a channel.
type Addon struct {
	Name string `yaml:"name"`
	ID   string `yaml:"id"`
	// Manifest is the manifest's path, relative to the channel's directory.
	Manifest string `yaml:"manifest"`
	Hash     string `yaml:"manifestHash"`
	// NeedsRollingUpdate names the Nodes that a change of the add-on marks for replacement, such as all; empty for none.
	NeedsRollingUpdate string `yaml:"needsRollingUpdate"`
	// Prune has the kinds of which kOps deletes the objects that have the add-on's labels, and that the manifest lacks.
	Prune struct{ Kinds []PrunedKind }
}

// PrunedKind is a kind of object, in some namespaces or else in all.
type PrunedKind struct {
	Group, Kind string
	Namespaces  []string
}

// PrunedKinds are those that kOps prunes for any add-on (v1.36.2:upup/pkg/fi/cloudup/bootstrapchannelbuilder/pruning.go), by apiVersion.
// For Karpenter's add-on, it also prunes NodePools and EC2NodeClasses.
var PrunedKinds = map[string][]string{
	"v1":                              {"ConfigMap", "Service", "ServiceAccount"},
	"admissionregistration.k8s.io/v1": {"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"},
	"apps/v1":                         {"DaemonSet", "Deployment", "StatefulSet"},
	"policy/v1":                       {"PodDisruptionBudget"},
	"rbac.authorization.k8s.io/v1":    {"ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"},
}

// The labels that kOps gives to each object of an add-on. The value of the second is kops.
const (
	NameLabel      = "addon.kops.k8s.io/name"
	ManagedByLabel = "app.kubernetes.io/managed-by"
)

// Parse returns the entries of a channel, such as addons/bootstrap-channel.yaml in the state store. The result is not nil.
func Parse(channel []byte) ([]Addon, error) {
	var c struct {
		Spec struct{ Addons []Addon }
	}
	if err := spec.Decode(channel, &c); err != nil {
		problem, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "yaml: "), " into ") // a Go type
		return nil, fmt.Errorf("read the bootstrap channel: %s", problem)
	}
	return append([]Addon{}, c.Spec.Addons...), nil
}

// Matches reports whether the add-on's hash is that of a manifest. kOps hashes the manifest without the white space around it
// (v1.36.2:upup/pkg/fi/cloudup/bootstrapchannelbuilder/addonmanifest.go:104), with SHA-256 since 1.22 and SHA-1 before.
func (a Addon) Matches(manifest []byte) bool {
	manifest = bytes.TrimSpace(manifest)
	if len(a.Hash) == hex.EncodedLen(sha1.Size) {
		sum := sha1.Sum(manifest)
		return a.Hash == hex.EncodeToString(sum[:])
	}
	sum := sha256.Sum256(manifest)
	return a.Hash == hex.EncodeToString(sum[:])
}

// Empty reports whether the add-on's manifest is empty: kOps then prunes what it once installed.
func (a Addon) Empty() bool { return a.Matches(nil) }

// Annotation returns the annotation of the namespace kube-system in which the channels tool records the hash that it has applied.
func (a Addon) Annotation() string { return "addons.k8s.io/" + a.Name }

// Mismatch is an add-on whose manifest is missing, or is not the one that the channel's hash stands for.
type Mismatch struct {
	Addon
	Missing bool
}

// String describes the mismatch in one line.
func (m Mismatch) String() string {
	if m.Missing {
		return "addons/" + m.Manifest + " is missing"
	}
	return "addons/" + m.Manifest + " does not match its manifestHash in the bootstrap channel"
}

// ErrMissing is what a reader returns for a manifest that does not exist.
var ErrMissing = errors.New("the manifest does not exist")

// Compare returns the add-ons of a channel whose manifest is missing or has another hash, in the channel's order. read returns
// a manifest by its path relative to the channel's directory, or [ErrMissing].
//
// If read fails otherwise, Compare returns the first such error together with the mismatches among the other manifests.
func Compare(channel []byte, read func(path string) ([]byte, error)) ([]Mismatch, error) {
	all, err := Parse(channel)
	if err != nil {
		return nil, err
	}
	return CompareEach(all, read)
}

// CompareEach is [Compare] for a channel that has been parsed.
func CompareEach(all []Addon, read func(path string) ([]byte, error)) ([]Mismatch, error) {
	var mismatches []Mismatch
	var readErr error
	for _, a := range all {
		if a.Manifest == "" {
			continue
		}
		switch manifest, err := read(a.Manifest); {
		case errors.Is(err, ErrMissing):
			mismatches = append(mismatches, Mismatch{Addon: a, Missing: true})
		case err != nil:
			if readErr == nil {
				readErr = fmt.Errorf("read the manifest of add-on %s: %w", a.Name, err)
			}
		case a.Hash != "" && !a.Matches(manifest):
			mismatches = append(mismatches, Mismatch{Addon: a})
		}
	}
	return mismatches, readErr
}
