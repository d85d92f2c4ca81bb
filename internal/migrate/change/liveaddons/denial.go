package liveaddons

import (
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
)

// IsDenied reports whether [Read] has failed because the kubeconfig's user lacks a permission.
func IsDenied(err error) bool {
	refusal, ok := errors.AsType[*kube.StatusError](err)
	return ok && refusal.Denied()
}

// A PartialError says that the user may read only some objects of the add-ons. Its lists are sorted.
type PartialError struct {
	// Addons have an object that could not be read. There is none if the user may get each object, and only not list some kinds.
	Addons []string
	// Kinds are those of the denied requests.
	Kinds []string
	// Allowed and Denied are the paths of the requests.
	Allowed, Denied []string

	first error
}

func (e *PartialError) Error() string {
	if len(e.Denied) <= 1 {
		return e.first.Error()
	}
	return fmt.Sprintf("%v (the first of %d denied reads)", e.first, len(e.Denied))
}

// Unwrap returns the first denial.
func (e *PartialError) Unwrap() error { return e.first }

// ReadsAtLeast reports whether none of some requests, which another user was allowed, has been denied.
func (e *PartialError) ReadsAtLeast(allowed []string) bool {
	return !slices.ContainsFunc(e.Denied, func(path string) bool { return slices.Contains(allowed, path) })
}

// addDenial records that a request for a kind was denied.
func (r *reader) addDenial(kind string, err error) {
	if r.partial.first == nil {
		r.partial.first = err
	}
	r.partial.Kinds = append(r.partial.Kinds, kind)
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

	e.Addons, e.Kinds, e.Allowed, e.Denied = sorted(e.Addons), sorted(e.Kinds), sorted(r.allowed), sorted(r.denied)
	return &e
}

func sorted(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }
