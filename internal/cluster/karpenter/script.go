package karpenter

import "strings"

// The lines by which a nodeup script is recognized (v1.35.1 and v1.36.2:pkg/model/resources/nodeup.go:45).
const (
	scriptFirst  = "#!/bin/bash\n"
	scriptNodeup = "\nNODEUP_URL_AMD64="
	scriptLast   = `echo "== nodeup node config done =="`
)

// cutScript splits user-data around its nodeup script. It fails unless there is exactly one, in plain text.
func cutScript(userData string) (before, script, after string, ok bool) {
	nodeup, last := strings.Index(userData, scriptNodeup), strings.Index(userData, scriptLast)
	if nodeup < 0 || last < nodeup || strings.Count(userData, scriptLast) > 1 {
		return "", "", "", false
	}
	first := strings.LastIndex(userData[:nodeup+1], scriptFirst)
	if first < 0 {
		return "", "", "", false
	}
	end := last + len(scriptLast)
	return userData[:first], userData[first:end], userData[end:], true
}

// HasScript reports whether the class's user-data contains exactly this nodeup script.
func (c NodeClass) HasScript(script string) bool {
	_, have, _, ok := cutScript(c.Spec.UserData)
	return ok && have == strings.TrimSpace(script)
}

// WithScript returns the class's user-data with another nodeup script. What surrounds the script stays, such as other parts
// of a MIME document, so that putting the first script back restores the user-data exactly. It returns false if the user-data
// has no script that could be replaced.
func (c NodeClass) WithScript(script string) (userData string, ok bool) {
	before, _, after, ok := cutScript(c.Spec.UserData)
	if !ok {
		return "", false
	}
	return before + strings.TrimSpace(script) + after, true
}
