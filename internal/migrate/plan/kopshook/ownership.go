package kopshook

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
)

// The lists of a spec that nodeup installs.
const (
	fileAssets = "fileAssets"
	hooks      = "hooks"
)

// fileMark begins the first line of every file that an installation writes.
const fileMark = "# Written by muster install"

// ownershipMarks has, by an entry's name, the text that shows that Muster wrote it. A name alone does not: users have hooks named
// muster-agent that install the package. Every release has written these texts, so none may change.
var ownershipMarks = map[string]string{
	configName:            fileMark,
	startName:             fileMark,
	hookName:              "ExecStart=/bin/sh " + startPath,
	peerStartName:         fileMark,
	peerHookName:          "ExecStart=/bin/sh " + peerStartPath,
	ownerStartName:        fileMark,
	iam.FloatingIPHook:    "ExecStart=/bin/sh " + ownerStartPath,
	bootName:              bootMark,
	cluster.HostsBoothook: preserveMark,
}

// matches reports whether an element of the entry's list is the entry, as Muster wrote it.
func (e Entry) matches(element any) bool {
	fields, _ := element.(map[string]any)
	key := "content"
	if e.List == hooks {
		key = "manifest"
	}
	text, _ := fields[key].(string)
	return fields["name"] == e.Name && strings.Contains(text, ownershipMarks[e.Name])
}

// conflictsWith reports whether an element of the entry's list is the user's, and has the entry's name or its place on a
// node. nodeup installs only the first hook of a name and the first file of a path (v1.36.2:nodeup/pkg/model/hooks.go:60,
// file_assets.go:60).
func (e Entry) conflictsWith(element any) bool {
	fields, _ := element.(map[string]any)
	sameUnit := e.List == hooks && fields["name"] == e.Name+".service"
	samePath := e.path != "" && fields["path"] == e.path
	return (fields["name"] == e.Name || sameUnit || samePath) && !e.matches(element)
}

// A ConflictError names an entry of the user's that is in the place of one of Muster's.
type ConflictError struct {
	List, Name string
	// Path is the file that both write; empty if the conflict is in the name.
	Path string
}

func (e *ConflictError) Error() string {
	if e.Path != "" {
		return fmt.Sprintf("entry %q of spec.%s writes %s, which muster needs for its own file; change its path or remove it", e.Name, e.List, e.Path)
	}
	return fmt.Sprintf("spec.%s has an entry %q that muster did not write; rename or remove it", e.List, e.Name)
}

// Entries are those of one installation.
type Entries []Entry

// Conflict returns a [ConflictError] if a manifest has an entry of the user's in the place of one of these.
func (entries Entries) Conflict(manifest []byte) error {
	return entries.firstConflict(manifest, func(map[string]any) bool { return true })
}

// ConflictOnNodes is [Entries.Conflict] for the other manifest of a node: the cluster's when the entries go into an instance
// group, and the reverse. It ignores entries for other roles, and disabled hooks, by which a group opts out of the cluster's.
func (entries Entries) ConflictOnNodes(manifest []byte, role cluster.Role) error {
	return entries.firstConflict(manifest, func(fields map[string]any) bool {
		roles, _ := fields["roles"].([]any)
		hasRole := slices.ContainsFunc(roles, func(r any) bool { return r == string(role) || r == "Master" && role == cluster.RoleControlPlane })
		return (len(roles) == 0 || hasRole) && fields["disabled"] != true
	})
}

// firstConflict returns a [ConflictError] for the first of the user's spec entries that clashes with these and applies.
func (entries Entries) firstConflict(manifest []byte, applies func(fields map[string]any) bool) error {
	for _, e := range entries {
		list, err := e.specListIn(manifest)
		if err != nil {
			return err
		}
		for _, element := range list {
			fields, _ := element.(map[string]any)
			if !e.conflictsWith(element) || !applies(fields) {
				continue
			}
			conflict := &ConflictError{List: e.List}
			conflict.Name, _ = fields["name"].(string)
			if e.List == fileAssets && conflict.Name != e.Name {
				conflict.Path = e.path
			}
			return conflict
		}
	}
	return nil
}

// In reports whether a manifest has any of the entries.
func (entries Entries) In(manifest []byte) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool {
		found, err := e.Find(manifest)
		return err == nil && found.Fields != nil
	})
}

func (entries Entries) removeFromManifest(manifest []byte) (_ []byte, err error) {
	for _, e := range entries {
		if manifest, err = e.RemoveFrom(manifest); err != nil {
			return nil, err
		}
	}
	return manifest, nil
}
