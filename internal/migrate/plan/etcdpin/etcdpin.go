// Package etcdpin sets and removes the etcd versions that a migration pins in a cluster's spec.
//
// etcd-manager records the version of etcd on each volume, raises it to the spec's as soon as a new node has that version, and
// afterwards starts no other (etcd-manager v3.0.20260707, pkg/controller/upgrade.go:135 and pkg/etcd/etcdserver.go:675). No kOps has an etcd
// that is newer than its own default. Without the pin, the previous kOps could therefore not start etcd after a rollback, and
// etcd-manager would restart members while Muster replaces others. kOps 1.36 runs its own binary under the name of each older patch
// version (v1.36.2:pkg/model/components/etcdmanager/options.go:101), so the pin holds back no fix.
//
// The package is pure.
package etcdpin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/spec"
)

// Annotation of the cluster lists the etcd clusters whose version Muster has set, separated by commas.
const Annotation = "muster.dev/pinned-etcd"

// manifest is the part of a cluster's manifest that has the pins.
type manifest struct {
	Metadata struct{ Annotations map[string]string }
	Spec     struct {
		EtcdClusters []struct{ Name, Version string } `yaml:"etcdClusters"`
	}
}

func (m manifest) pinned() []string {
	return strings.FieldsFunc(m.Metadata.Annotations[Annotation], func(r rune) bool { return r == ',' })
}

// Versions returns the version of each etcd cluster in a cluster's manifest, by name; "" where the manifest has none.
func Versions(config []byte) (map[string]string, error) {
	var m manifest
	if err := spec.Decode(config, &m); err != nil {
		return nil, err
	}
	versions := map[string]string{}
	for _, c := range m.Spec.EtcdClusters {
		versions[c.Name] = strings.TrimPrefix(c.Version, "v")
	}
	return versions, nil
}

// Pin returns the manifest with these versions, by name, for the etcd clusters that have none.
func Pin(config []byte, versions map[string]string) ([]byte, error) {
	var m manifest
	if err := spec.Decode(config, &m); err != nil {
		return nil, err
	}
	var changes []spec.Change
	pinned := m.pinned()
	for i, c := range m.Spec.EtcdClusters {
		if c.Version == "" && versions[c.Name] != "" {
			changes, pinned = append(changes, spec.Set(versionPath(i), versions[c.Name])), append(pinned, c.Name)
		}
	}
	if len(changes) == 0 {
		return config, nil
	}
	slices.Sort(pinned)
	return spec.Edit(config, append(changes, spec.Set(annotationPath, strings.Join(slices.Compact(pinned), ",")))...)
}

// Unpin returns the manifest without what [Pin] has added. Versions that the operator has set stay.
func Unpin(config []byte) ([]byte, error) {
	var m manifest
	if err := spec.Decode(config, &m); err != nil {
		return nil, err
	}
	if _, annotated := m.Metadata.Annotations[Annotation]; !annotated {
		return config, nil
	}
	changes := []spec.Change{spec.Remove(annotationPath)}
	if len(m.Metadata.Annotations) == 1 {
		changes[0] = spec.Remove(annotationPath[:2])
	}
	for i, c := range m.Spec.EtcdClusters {
		if c.Version != "" && slices.Contains(m.pinned(), c.Name) {
			changes = append(changes, spec.Remove(versionPath(i)))
		}
	}
	return spec.Edit(config, changes...)
}

// IsPinned reports whether a cluster's manifest has versions that [Pin] has added.
func IsPinned(config []byte) bool {
	var m manifest
	return spec.Decode(config, &m) == nil && len(m.pinned()) > 0
}

// Notice tells the operator how to remove the pins that a run has left in a cluster's manifest; "" if there are none.
func Notice(config []byte) string {
	var m manifest
	if err := spec.Decode(config, &m); err != nil || len(m.pinned()) == 0 {
		return ""
	}
	return fmt.Sprintf("The version of etcd (%s) is still pinned. Once you need no rollback, remove spec.etcdClusters[].version and the annotation %s with kops edit cluster.",
		strings.Join(m.pinned(), ", "), Annotation)
}

var annotationPath = spec.Path{{Key: "metadata"}, {Key: "annotations"}, {Key: Annotation}}

func versionPath(etcdCluster int) spec.Path {
	return spec.Path{{Key: "spec"}, {Key: "etcdClusters"}, {List: true, Index: etcdCluster}, {Key: "version"}}
}
