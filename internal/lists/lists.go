// Package lists has the functions on slices that the standard library lacks. It imports nothing of Muster.
package lists

import (
	"slices"
	"strings"
)

// Map returns the result of convert for each item. The result is never nil, so it is encoded as an empty JSON array.
func Map[In, Out any](items []In, convert func(In) Out) []Out {
	out := make([]Out, len(items))
	for i, item := range items {
		out[i] = convert(item)
	}
	return out
}

// Find returns the first item that matches.
func Find[T any](items []T, matches func(T) bool) (found T, ok bool) {
	for _, item := range items {
		if matches(item) {
			return item, true
		}
	}
	return found, false
}

// Union returns a, followed by the items of b that it lacks. It changes neither.
func Union[T comparable](a, b []T) []T {
	all := slices.Clone(a)
	for _, item := range b {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return all
}

// Strings converts values of a string type.
func Strings[T ~string](values []T) []string {
	return Map(values, func(v T) string { return string(v) })
}

// Join returns the text of each item, separated by commas.
func Join[T any](items []T, text func(T) string) string {
	return strings.Join(Map(items, text), ", ")
}

// TrueFirst is a comparison that orders what has a property before what lacks it.
func TrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
