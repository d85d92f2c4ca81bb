package kopshook

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
)

// Entry is an element of a list in a manifest's spec.
type Entry struct {
	List string // additionalUserData, fileAssets or hooks
	Name string
	// Fields include the name; nil if the entry is only identified.
	Fields map[string]any

	path string // of a file asset
}

// HostsEntry returns the boothook that [PreserveHosts] adds.
func HostsEntry() Entry {
	return Entry{List: userData, Name: cluster.HostsBoothook, Fields: map[string]any{"name": cluster.HostsBoothook, "type": bootType, "content": preserveScript}}
}

// AgentEntries identifies what [Install] adds.
func AgentEntries() Entries {
	return Entries{{List: fileAssets, Name: configName, path: configPath}, {List: fileAssets, Name: startName, path: startPath}, {List: hooks, Name: hookName}}
}

// PeerEntries identifies what [InstallPeer] adds.
func PeerEntries() Entries {
	return Entries{{List: fileAssets, Name: peerStartName, path: peerStartPath}, {List: hooks, Name: peerHookName}}
}

// BoothookEntry identifies what [Boothook] adds.
func BoothookEntry() Entry { return Entry{List: userData, Name: bootName} }

// FloatingIPOwnerEntries identifies what [InstallFloatingIPOwner] adds.
func FloatingIPOwnerEntries() Entries {
	return Entries{{List: fileAssets, Name: ownerStartName, path: ownerStartPath}, {List: hooks, Name: iam.FloatingIPHook}}
}

// Find returns the entry as a manifest has it; its Fields are nil if the manifest does not.
func (e Entry) Find(manifest []byte) (Entry, error) {
	list, err := e.specListIn(manifest)
	e.Fields = nil
	if i := slices.IndexFunc(list, e.matches); i >= 0 {
		e.Fields, _ = list[i].(map[string]any)
	}
	return e, err
}

// AddTo returns the manifest with the entry, which replaces an earlier version of it. An entry of the user's in its place is
// a [ConflictError].
func (e Entry) AddTo(manifest []byte) ([]byte, error) {
	found, err := e.Find(manifest)
	if err != nil || reflect.DeepEqual(found.Fields, e.Fields) {
		return manifest, err
	}
	if err := (Entries{e}).Conflict(manifest); err != nil {
		return nil, err
	}
	without, err := e.RemoveFrom(manifest)
	if err != nil {
		return nil, err
	}
	return spec.Edit(without, spec.Set(appendPath(e.List), e.Fields))
}

// RemoveFrom returns the manifest without the entry. An entry of the user's with the same name stays.
func (e Entry) RemoveFrom(manifest []byte) ([]byte, error) {
	list, err := e.specListIn(manifest)
	if err != nil {
		return nil, err
	}
	return spec.Edit(manifest, removeChanges(e.List, list, e.matches)...)
}

// specListIn returns the elements of the list in a manifest's spec that the entry belongs in, such as spec.hooks.
func (e Entry) specListIn(manifest []byte) ([]any, error) {
	var doc struct {
		Spec map[string]any `yaml:"spec"`
	}
	if err := spec.Decode(manifest, &doc); err != nil {
		return nil, fmt.Errorf("not a kOps manifest: %w", err)
	}
	list, ok := doc.Spec[e.List].([]any)
	if !ok && doc.Spec[e.List] != nil {
		return nil, fmt.Errorf("not a kOps manifest: spec.%s is not a list", e.List)
	}
	return list, nil
}
