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
	"github.com/muster-dev/muster/internal/migrate/preview"
)

// Record is what was shown. It is stored beside the run's journal. Values may be secret, so it has only their checksums.
type Record struct {
	// Kops are the version that migrates, and the one that last updated the cluster.
	Kops []string `json:"kops"`
	// Checksums is sorted. It has one for each resource that is created or deleted, each field that changes, and each of its values.
	Checksums []string `json:"checksums"`
	// Undigested are the images whose digests kOps could not look up.
	Undigested []string `json:"undigested,omitempty"`
}

// Add adds a preview to the record, and reports whether that has changed it.
func (r *Record) Add(p preview.Result) (changed bool) {
	before := len(r.Checksums) + len(r.Undigested)
	for _, resource := range p.Resources {
		if resource.Action != preview.Modify {
			r.Checksums = append(r.Checksums, checksum(resource, string(resource.Action)))
			continue
		}
		for _, f := range resource.Fields {
			r.Checksums = append(r.Checksums, checksum(resource, f.Name))
			for _, value := range slices.Concat(f.Diff()) {
				r.Checksums = append(r.Checksums, checksum(resource, f.Name, value))
			}
		}
	}
	slices.Sort(r.Checksums)
	r.Checksums, r.Undigested = slices.Compact(r.Checksums), lists.Union(r.Undigested, p.Undigested)
	return len(r.Checksums)+len(r.Undigested) > before
}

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

// Unseen returns the changes of a preview that the record lacks. A text has only the lines that were not shown.
func (r Record) Unseen(resources []preview.Resource, precision Precision) (unseen []preview.Resource) {
	for _, resource := range preview.Effective(resources) {
		switch {
		case r.has(resource, string(preview.Create)): // whatever made it since, kOps now completes it
		case resource.Action != preview.Modify:
			if !r.has(resource, string(resource.Action)) {
				unseen = append(unseen, resource)
			}
		default:
			if resource.Fields = r.unseenFields(resource, precision); len(resource.Fields) > 0 {
				unseen = append(unseen, resource)
			}
		}
	}
	return unseen
}

func (r Record) unseenFields(resource preview.Resource, precision Precision) (unseen []preview.Field) {
	anyContents := precision == AnyBootContents && !kops.CanLeaveAlone(resource.Type) && resource.Type != kops.IAMRolePolicyTask
	for _, f := range resource.Fields {
		isShown := func(value string) bool { return r.has(resource, f.Name, value) }
		lost, gained := f.Diff()
		lost, gained = slices.DeleteFunc(lost, isShown), slices.DeleteFunc(gained, isShown)
		if len(lost)+len(gained) == 0 || f.RepairsKopsItself() || anyContents && r.has(resource, f.Name) {
			continue
		}
		if f.IsText() {
			f.Removed, f.Added = lost, gained
		}
		unseen = append(unseen, f)
	}
	return unseen
}

func (r Record) has(resource preview.Resource, parts ...string) bool {
	_, found := slices.BinarySearch(r.Checksums, checksum(resource, parts...))
	return found
}

func checksum(resource preview.Resource, parts ...string) string {
	if resource.Type == "AddonManifest" || resource.Type == "BootstrapChannel" { // as kOps 1.35 calls them, which a rollback runs
		resource.Type = "ManagedFile"
	}
	sum := sha256.Sum256([]byte(resource.Address() + "\n" + strings.Join(parts, "\n")))
	return hex.EncodeToString(sum[:8])
}
