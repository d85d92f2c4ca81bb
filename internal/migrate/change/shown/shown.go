// Package shown remembers the previews that kOps made before a run began, and finds what a later preview has beyond them.
//
// A change counts as shown if the value that it overwrites and the value that it writes were both in one of those previews, on either
// side. So the migration may be applied in parts, and a rollback may undo it, while an edit that somebody has made since then, or an
// input that kOps resolves differently now, stands out.
//
// The package is pure.
package shown

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// Record is what was shown. It is stored beside the run's journal. Values may be secret, so it has only their checksums.
type Record struct {
	// Kops are the version that migrates, and the one that last updated the cluster.
	Kops []string `json:"kops"`
	// Checksums is sorted. It has one for each resource that is created or deleted, each field that changes, and each of its values.
	Checksums []string `json:"checksums"`
	// Undigested are the images whose digests kOps could not look up.
	Undigested []string `json:"undigested,omitempty"`
	// Needed are the types of resources that no lifecycle override may leave alone; see [drift.Cluster.Needed].
	Needed []string `json:"needed,omitempty"`
	// Attempted has the checksum of each change that the last update of everything was to make. If kOps still lists one, with the same
	// values, then no update will make it.
	Attempted []string `json:"attempted,omitempty"`
	// Pending has the checksum of each change that any update before the run would have made.
	Pending []string `json:"pending,omitempty"`
	// Addons means that the previews were compared with the objects of the add-ons.
	Addons bool `json:"addons,omitempty"`
	// SomeAddons is set instead if the user could read only some of those objects.
	SomeAddons bool `json:"someAddons,omitempty"`
	// AddonReads is another stored form of SomeAddons, with the paths of the requests that were allowed.
	AddonReads []string `json:"addonReads,omitempty"`
}

// HasCheckedAddons reports whether the run began with a check of all objects of the add-ons. A record that says neither shows that by
// Needed or Pending, which came with the check.
func (r Record) HasCheckedAddons() bool {
	if r.SomeAddons || len(r.AddonReads) > 0 {
		return false
	}
	return r.Addons || len(r.Needed) > 0 || len(r.Pending) > 0
}

// Add adds the changes of a preview to the record, and reports whether that has changed it.
func (r *Record) Add(changes []drift.Change, undigested []string) (changed bool) {
	before := len(r.Checksums) + len(r.Undigested)
	for _, c := range changes {
		r.Checksums = append(r.Checksums, checksum(c.Resource, subject(c)))
		for _, item := range c.Values() {
			r.Checksums = append(r.Checksums, checksums(c, item)...)
		}
	}
	slices.Sort(r.Checksums)
	r.Checksums, r.Undigested = slices.Compact(r.Checksums), lists.Union(r.Undigested, undigested)
	return len(r.Checksums)+len(r.Undigested) > before
}

// Attempt records that an update of everything has succeeded, whose preview had some changes.
func (r *Record) Attempt(changes []drift.Change) {
	r.Attempted = lists.Map(slices.DeleteFunc(slices.Clone(changes), drift.Change.RestoresLifetime), drift.Change.Checksum)
}

// IsInert reports whether an update has failed to make a change.
func (r Record) IsInert(c drift.Change) bool { return slices.Contains(r.Attempted, c.Checksum()) }

// WasPending reports whether a change is from before the run, so that no update of the run has made it.
func (r Record) WasPending(c drift.Change) bool { return slices.Contains(r.Pending, c.Checksum()) }

// LacksDigest reports whether kOps could not look up the digest of an image.
func (r Record) LacksDigest(image string) bool { return slices.Contains(r.Undigested, image) }

// Precision says how closely a preview has to match the record.
type Precision int

const (
	// Exact compares every value.
	Exact Precision = iota
	// AnyBootContents compares only which fields change of the files and templates that nodes boot from. It is for a plan whose own
	// steps give them contents that no preview could have shown, such as the addresses of a load balancer that is yet to be created.
	AnyBootContents
)

// Unseen returns the changes that matter, and that the record lacks. That of a file has only the lines that were not shown.
func (r Record) Unseen(changes []drift.Change, precision Precision) (unseen []drift.Change) {
	for _, c := range changes {
		isShown := func(item preview.Item) bool { return slices.ContainsFunc(checksums(c, item), r.has) }
		anyContents := precision == AnyBootContents && !kops.CanLeaveAlone(c.Resource.Type) && c.Resource.Type != kops.IAMRolePolicyTask
		switch {
		case c.Effect == drift.Neutral, c.Effect == drift.Doubtful:
		case r.hasCreationOf(c.Resource): // whatever made it since, kOps now completes it
		case r.hasCreationOf(c.MayDelete(changes)...): // a rollback deletes what the migration has created
		case r.has(checksum(c.Resource, subject(c))) && (anyContents || len(slices.DeleteFunc(c.Values(), isShown)) == 0):
		default:
			unseen = append(unseen, c.Without(func(line string) bool { return isShown(preview.Item{Value: line}) }))
		}
	}
	return unseen
}

// hasCreationOf reports whether the creation of each of some resources was shown. It is false for none.
func (r Record) hasCreationOf(resources ...preview.Resource) bool {
	isUnseen := func(resource preview.Resource) bool { return !r.has(checksum(resource, string(preview.Create))) }
	return len(resources) > 0 && !slices.ContainsFunc(resources, isUnseen)
}

func (r Record) has(checksum string) bool {
	_, found := slices.BinarySearch(r.Checksums, checksum)
	return found
}

// subject returns the field that a change is about, or else its action.
func subject(c drift.Change) string {
	if c.Resource.Action == preview.Modify {
		return c.Field.Name
	}
	return string(c.Resource.Action)
}

// checksums returns that of a value. A reference to another resource has two, since one preview may have only its name, and another only its ID.
func checksums(c drift.Change, item preview.Item) (sums []string) {
	for _, value := range []string{item.Value, item.Name} {
		if value != "" {
			sums = append(sums, checksum(c.Resource, c.Field.Name, value))
		}
	}
	return sums
}

func checksum(resource preview.Resource, parts ...string) string {
	if resource.Type == "AddonManifest" || resource.Type == "BootstrapChannel" { // as kOps 1.35 calls them, which a rollback runs
		resource.Type = "ManagedFile"
	}
	sum := sha256.Sum256([]byte(resource.Address() + "\n" + strings.Join(parts, "\n")))
	return hex.EncodeToString(sum[:8])
}
