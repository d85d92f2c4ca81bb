package preview

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Field is a field of a resource that an update would set or change. Its values may hold secrets.
type Field struct {
	Name string
	// Old and New are the values of a field that fits one line. A new resource has only New.
	Old, New string
	// Removed and Added are the changed lines of a text, without the leading - or +.
	Removed, Added []string
}

// Unset is how kOps prints a field without a value.
const Unset = "<nil>"

// IsText reports whether the field is a text of several lines, such as a file or a policy.
func (f Field) IsText() bool { return len(f.Removed)+len(f.Added) > 0 }

// Diff returns the values that the field loses, and those that it gains, each sorted. They are the lines of a text, the items of a list,
// the entries of a map, or else the whole value.
//
// Their order does not count. kOps prints a map in random order, and different diffs for the same two texts: on a busy machine its
// search for the shortest one times out (v1.36.2:pkg/diff/diff.go).
func (f Field) Diff() (lost, gained []string) {
	net := map[string]int{}
	for _, value := range slices.Concat(f.Added, Items(f.New)) {
		net[value]++
	}
	for _, value := range slices.Concat(f.Removed, Items(f.Old)) {
		net[value]--
	}
	for _, value := range slices.Sorted(maps.Keys(net)) {
		if net[value] < 0 {
			lost = append(lost, value)
		} else if net[value] > 0 {
			gained = append(gained, value)
		}
	}
	return lost, gained
}

func (f Field) equal(g Field) bool {
	lost, gained := f.Diff()
	alsoLost, alsoGained := g.Diff()
	return f.Name == g.Name && slices.Equal(lost, alsoLost) && slices.Equal(gained, alsoGained)
}

// reference is how kOps prints another resource: with its name, and with its ID once it exists (v1.36.2:upup/pkg/fi/printers.go:39).
var reference = regexp.MustCompile(`^(?:name:(\S+)(?: id:\S+)?|id:(\S+))$`)

// subnetMapping is how kOps prints a subnet of a new NLB: with its whole task, which differs if an update skips it, and then its addresses.
var subnetMapping = regexp.MustCompile(`^\{"Subnet":\{"Name":"([^"]+)".*\},("PrivateIPv4Address":.*)\}$`)

// Items splits a value into the items of a list or the entries of a map, if it is one. Another resource is reduced to its name,
// or else to its ID.
func Items(value string) (items []string) {
	switch {
	case value == "", value == Unset, value == "[]", value == "{}":
		return nil
	case strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]"), strings.HasPrefix(value, "{") && strings.HasSuffix(value, "}") && value[1] != '"':
		items = strings.Split(value[1:len(value)-1], ", ")
	default:
		items = []string{value}
	}
	for i, item := range items {
		items[i] = reference.ReplaceAllString(subnetMapping.ReplaceAllString(item, "$1 $2"), "$1$2")
	}
	return items
}
