package unapplied

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// comparison collects the changes of one object.
type comparison struct {
	group   string
	changes []Change
}

func (c *comparison) recordChange(field string, kind Kind, from, to string) {
	change := Change{Group: c.group, Field: humanize.Short(field), Kind: kind}
	if isValueSafeToShow(field, from) && isValueSafeToShow(field, to) {
		change.From, change.To = from, to
	}
	c.changes = append(c.changes, change)
}

// compare adds the values of want that applied does not have. kOps lets every value of the spec override its defaults
// (v1.36.2:upup/pkg/fi/loader/options_loader.go, iterate), so each must be in what it wrote.
func (c *comparison) compare(field string, want, applied kops.Field) {
	switch {
	case isExcludedFromComparison(field):
	case !want.IsSet():
		c.findRemoved(field, applied)
	case want.Text() != "":
		c.compareScalars(field, want, applied)
	case len(want.Items()) > 0:
		c.compareLists(field, want.Items(), applied.Items())
	default:
		c.compareObjects(field, want, applied)
	}
}

func (c *comparison) compareScalars(field string, want, applied kops.Field) {
	switch to, from := want.Text(), applied.Text(); {
	case from == "" && (want.IsFalse() || to == "0"): // kOps omits most zero values
	case from == "":
		c.recordChange(field, Added, "", to)
	case want.IsTrue() && applied.IsTrue(), want.IsFalse() && applied.IsFalse(), isSameValue(field, to, from):
	default:
		c.recordChange(field, Changed, from, to)
	}
}

func (c *comparison) compareObjects(field string, want, applied kops.Field) {
	if !applied.IsSet() && isChoice(field) {
		c.recordChange(field, Added, "", "")
		return
	}
	if hasNoKopsDefault(field) && len(applied.Items()) > 0 { // want is an empty list
		c.compareLists(field, nil, applied.Items())
	}
	for key, value := range want.Entries() {
		c.compare(field+"."+key, value, applied.At(key))
	}
	for key, value := range applied.Entries() {
		if !want.At(key).IsSet() {
			c.findRemoved(field+"."+key, value)
		}
	}
}

// findRemoved adds the parts of an applied value that cannot be defaults.
func (c *comparison) findRemoved(field string, applied kops.Field) {
	switch {
	case isExcludedFromComparison(field):
	case hasNoKopsDefault(field) && len(applied.Items()) > 0:
		c.compareLists(field, nil, applied.Items())
	case hasNoKopsDefault(field) && applied.IsSet():
		c.recordChange(field, Removed, "", "")
	default:
		for key, value := range applied.Entries() {
			c.findRemoved(field+"."+key, value)
		}
	}
}

// compareLists matches items by name if all have one, and otherwise by position.
func (c *comparison) compareLists(field string, want, applied []kops.Field) {
	want, applied = slices.DeleteFunc(want, isAddedByMuster), slices.DeleteFunc(applied, isAddedByMuster)
	if hasUniqueNames(want) && hasUniqueNames(applied) {
		c.compareListsByName(field, want, applied)
		return
	}
	var inner comparison
	for i := range min(len(want), len(applied)) {
		inner.compare(field+"[]", want[i], applied[i])
	}
	switch {
	case len(applied) == 0:
		c.recordChange(field, Added, "", "")
	case len(want) == 0:
		c.recordChange(field, Removed, "", "")
	case len(want) != len(applied) || len(inner.changes) > 0:
		c.recordChange(field, Changed, "", "")
	}
}

func (c *comparison) compareListsByName(field string, want, applied []kops.Field) {
	for _, item := range want {
		at := field + "[" + nameOf(item) + "]"
		if i := indexOfName(applied, nameOf(item)); i >= 0 {
			c.compare(at, item, applied[i])
		} else {
			c.recordChange(at, Added, "", "")
		}
	}
	for _, item := range applied {
		if indexOfName(want, nameOf(item)) < 0 {
			c.recordChange(field+"["+nameOf(item)+"]", Removed, "", "")
		}
	}
}

func nameOf(item kops.Field) string { return item.At("name").Text() }

func indexOfName(items []kops.Field, name string) int {
	return slices.IndexFunc(items, func(item kops.Field) bool { return nameOf(item) == name })
}

func hasUniqueNames(items []kops.Field) bool {
	for i, item := range items {
		if nameOf(item) == "" || indexOfName(items, nameOf(item)) != i {
			return false
		}
	}
	return true
}

// isAddedByMuster reports whether a hook or file asset is one that Muster adds.
func isAddedByMuster(item kops.Field) bool { return strings.HasPrefix(nameOf(item), "muster-") }

// isSameValue compares scalars. kOps rewrites versions, durations and quantities in their canonical form.
func isSameValue(field, a, b string) bool {
	if field == "spec.kubernetesVersion" {
		return Version(a) == Version(b)
	}
	if a == b {
		return true
	}
	if x, err := time.ParseDuration(a); err == nil {
		if y, err := time.ParseDuration(b); err == nil {
			return x == y
		}
	}
	x, y := parseQuantity(a), parseQuantity(b)
	return !strings.HasSuffix(strings.ToLower(field), "version") && math.Abs(x-y) <= 1e-9*x
}

var (
	quantity = regexp.MustCompile(`^(\d*\.?\d+)(m|k|[MGT]|[KMGT]i)?$`)
	units    = map[string]float64{"": 1, "m": 1e-3, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40}
)

// parseQuantity returns the value of a Kubernetes quantity, or NaN.
func parseQuantity(text string) float64 {
	if m := quantity.FindStringSubmatch(text); m != nil {
		if n, err := strconv.ParseFloat(m[1], 64); err == nil {
			return n * units[m[2]]
		}
	}
	return math.NaN()
}
