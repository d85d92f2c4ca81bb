package preview

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Field is a field of a resource that an update would set or change. Its values may hold secrets.
type Field struct {
	Name string
	// Old and New are the values of a field that is no text, as kOps prints them. A new resource has only New.
	Old, New string
	// Text is set for a file, a policy or user data.
	Text *Text
	// Unreadable means that Muster does not understand what kOps has printed. The name may then be empty, too.
	Unreadable bool
}

const (
	// Unset is how kOps prints a field without a value.
	Unset = "<nil>"

	arrow, comma = " -> ", ", "
)

// parseValues reads "OLD -> NEW". kOps escapes nothing, so a value may have an arrow of its own.
func parseValues(name, text string) Field {
	if now, ok := strings.CutPrefix(text, Unset+arrow); ok {
		return Field{Name: name, Old: Unset, New: now}
	}
	if old, ok := strings.CutSuffix(text, arrow+Unset); ok {
		return Field{Name: name, Old: old, New: Unset}
	}

	var readings []Field
	for at := 0; len(readings) < 2; at += len(arrow) {
		next := strings.Index(text[at:], arrow)
		if next < 0 {
			break
		}

		at += next
		old, now := text[:at], text[at+len(arrow):]
		if brackets(old) == brackets(now) && isClosed(old) && isClosed(now) {
			readings = append(readings, Field{Name: name, Old: old, New: now})
		}
	}

	if len(readings) != 1 {
		return Field{Name: name, Old: text, Unreadable: true}
	}
	return readings[0]
}

// brackets returns those with which a list or a map begins and ends; empty for another value.
func brackets(value string) string {
	return map[string]string{"[": "[]", "{": "{}"}[value[:min(1, len(value))]]
}

func isClosed(value string) bool {
	return strings.HasSuffix(value, strings.TrimLeft(brackets(value), "[{"))
}

// IsMap reports whether either value is a map, such as the tags of a resource.
func (f Field) IsMap() bool { return isMap(f.Old) || isMap(f.New) }

// isMap tells a map from a struct, which kOps prints as JSON.
func isMap(value string) bool { return brackets(value) == "{}" && !strings.HasPrefix(value, `{"`) }

// hide and reveal replace the separators within an entry of a map by characters that no cloud allows in a tag.
var (
	hide   = strings.NewReplacer(comma, "\x00", arrow, "\x01")
	reveal = strings.NewReplacer("\x00", comma, "\x01", arrow)
)

// WithEntries reads a map again, knowing the entries that it has today. Only that tells a comma or an arrow within a value from a separator.
func (f Field) WithEntries(today map[string]string) Field {
	text := f.Old + arrow + f.New
	if f.Unreadable {
		text = f.Old
	}

	for key, value := range today {
		entry := key + ": " + value
		text = strings.ReplaceAll(text, entry, hide.Replace(entry))
	}
	return parseValues(f.Name, text)
}

// An Item is a value, an element of a list, an entry of a map as "KEY: VALUE", or a line of a text.
type Item struct {
	// Value is the ID of another resource that the item refers to. It is empty if that resource does not exist yet.
	Value string
	// Name is the name of such a resource; empty if kOps does not print it, and for any other item.
	Name string
}

// String returns the item as the operator knows it: another resource by the name that kOps has given it, or else by its ID.
func (i Item) String() string {
	if i.Name == "" || i.Value != "" && strings.Contains(i.Name, i.Value) {
		return i.Value
	}
	return i.Name
}

// Is compares two items. Other resources are compared by ID, and by name only if one of them has no ID.
func (i Item) Is(other Item) bool {
	if i.Value == "" || other.Value == "" {
		return i.Name == other.Name && (i.Name != "" || i.Value == other.Value)
	}
	return i.Value == other.Value
}

var (
	// reference is how kOps prints another resource: with its name, and with its ID once it exists (v1.36.2:upup/pkg/fi/printers.go:39).
	reference = regexp.MustCompile(`^(?:name:(\S+))? ?(?:\bid:(\S+))?$`)
	// subnetMapping is how kOps prints a subnet of an NLB: with its whole task, which differs if an update skips it, and then its addresses.
	subnetMapping = regexp.MustCompile(`^\{"Subnet":\{"Name":"([^"]+)".*\},("PrivateIPv4Address":.*)\}$`)
)

// Items splits a value into the items of a list or the entries of a map, if it is one.
func Items(value string) (items []Item) {
	texts := []string{value}
	switch {
	case value == "", value == Unset, value == brackets(value):
		return nil
	case brackets(value) == "[]" && isClosed(value):
		texts = strings.Split(value[1:len(value)-1], comma)
	case isMap(value) && isClosed(value):
		texts = splitEntries(value[1 : len(value)-1])
	}

	for _, text := range texts {
		if m := reference.FindStringSubmatch(text); m != nil {
			items = append(items, Item{Value: m[2], Name: m[1]})
		} else {
			items = append(items, Item{Value: reveal.Replace(subnetMapping.ReplaceAllString(text, "$1 $2"))})
		}
	}

	return items
}

// splitEntries splits a map at its commas. A part without a key belongs to the value before it.
func splitEntries(text string) (entries []string) {
	for part := range strings.SplitSeq(text, comma) {
		last := len(entries) - 1
		if last >= 0 && !strings.Contains(part, ": ") {
			entries[last] += comma + part
		} else {
			entries = append(entries, part)
		}
	}

	return entries
}

// Diff returns the items that the field loses, and those that it gains, each sorted. Their order does not count: kOps prints a map in
// random order, and a list in whichever order the cloud returns it.
func (f Field) Diff() (lost, gained []Item) {
	if f.Text != nil {
		removed, added := f.Text.Lines()
		return itemsOf(removed), itemsOf(added)
	}
	old, now := Items(f.Old), Items(f.New)
	return lacking(old, now), lacking(now, old)
}

func itemsOf(lines []string) (items []Item) {
	for _, line := range lines {
		items = append(items, Item{Value: line})
	}
	return items
}

// lacking returns the items that others lack, sorted.
func lacking(items, others []Item) []Item {
	items = slices.DeleteFunc(slices.Clone(items), func(i Item) bool { return slices.ContainsFunc(others, i.Is) })
	slices.SortFunc(items, func(a, b Item) int { return cmp.Compare(a.String(), b.String()) })
	return slices.Compact(items)
}

// Differs reports whether the field loses or gains an item.
func (f Field) Differs() bool {
	lost, gained := f.Diff()
	return len(lost)+len(gained) > 0
}

// Equal reports whether two previews change a field in the same way.
func (f Field) Equal(g Field) bool {
	lost, gained := f.Diff()
	alsoLost, alsoGained := g.Diff()
	same := func(a, b Item) bool { return a.Is(b) || a.String() == b.String() } // a skipped task has its name in place of its ID
	return f.Name == g.Name && slices.EqualFunc(lost, alsoLost, same) && slices.EqualFunc(gained, alsoGained, same)
}

// Keeping returns the field as it would be if the update kept the items that keeps selects.
func (f Field) Keeping(keeps func(Item) bool) Field {
	lost, gained := f.Diff()
	f.Old, f.New = f.format(slices.DeleteFunc(lost, keeps)), f.format(gained)
	return f
}

// format is the reverse of [Items] for a list or a map.
func (f Field) format(items []Item) string {
	texts := make([]string, len(items))
	for n, i := range items {
		switch {
		case i.Name == "":
			texts[n] = hide.Replace(i.Value)
		case i.Value == "":
			texts[n] = "name:" + i.Name
		default:
			texts[n] = "name:" + i.Name + " id:" + i.Value
		}
	}

	if f.IsMap() {
		return "{" + strings.Join(texts, comma) + "}"
	}
	return "[" + strings.Join(texts, comma) + "]"
}
