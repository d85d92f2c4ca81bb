package drift

import "strings"

// LostEdit returns the field and the values of an edit of an add-on's object, for a list below the object's name. It is empty for any
// other change, and if the update creates or deletes the whole object.
func (c Change) LostEdit() string {
	e := c.AddonEdit
	if e == nil || len(e.Path) == 0 || e.WithObject {
		return ""
	}

	return e.Path.String() + describeChange(describeBothValues(*e))
}

// FieldsWithText returns the fields to which the edit gives a text of several lines, such as a Corefile. Nobody can read the command
// of such an edit.
func (e Edit) FieldsWithText() (fields []string) {
	for _, assignment := range e.set {
		if field, value, _ := strings.Cut(assignment, "="); strings.Contains(value, "\n") {
			fields = append(fields, field)
		}
	}

	return fields
}
