package liveaddons

import (
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
)

// A PartialError says that the user may read only some objects of the add-ons. Its lists are sorted.
type PartialError struct {
	// Addons have an object that could not be read. There is none if the user may get each object, and only not list some kinds.
	Addons []string
	// Kinds are those of the denied requests.
	Kinds []string
	// lacksRequired means that the printed roles would have allowed one of those requests.
	lacksRequired bool

	first error
}

func (e *PartialError) Error() string { return e.first.Error() }

// Unwrap returns the first denial.
func (e *PartialError) Unwrap() error { return e.first }

// ownAddon has the operator's own objects, whose kinds no printed role can know
// (v1.36.2:upup/pkg/fi/cloudup/bootstrapchannelbuilder/bootstrapchannelbuilder.go:168).
const ownAddon = "cluster-addons.kops.k8s.io"

// LacksOnlyOwnObjects reports whether [Read] has read everything but some objects of the operator's own add-on.
func LacksOnlyOwnObjects(err error) bool {
	partial, isPartial := errors.AsType[*PartialError](err)
	return isPartial && !partial.lacksRequired
}

// addDenial records that a request for a kind was denied. addon is empty for a list.
func (r *reader) addDenial(addon, kind string, err error) {
	if r.partial.first == nil {
		r.partial.first = err
	}
	r.partial.Kinds = append(r.partial.Kinds, kind)
	r.partial.lacksRequired = r.partial.lacksRequired || addon != ownAddon
}

// denial returns a [*PartialError] for the add-ons that were read; nil if no request was denied that matters.
func (r *reader) denial(all []addondiff.Addon) error {
	if r.partial.first == nil {
		return nil
	}

	e := r.partial
	for _, a := range all {
		if len(a.Unread) > 0 && !a.New {
			e.Addons = append(e.Addons, a.Name)
		}
	}

	e.Addons, e.Kinds = sorted(e.Addons), sorted(e.Kinds)
	return &e
}

func sorted(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }
