package drift

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// completedSpec only records what an update has applied. Whatever differs in it has its effect through another resource.
const completedSpec = "cluster-completed.spec"

var (
	imageDigest = regexp.MustCompile(`@sha256:[0-9a-f]{64}`)
	// checksumLine matches the lines of a file that have the checksum of another file.
	checksumLine = regexp.MustCompile(`^[ -]*(NodeupConfigHash|manifestHash):`)
	// nodeGroupLine is how Cluster Autoscaler is told a group's sizes, and machineTypeLine how a node is told its group's instance type.
	nodeGroupLine   = regexp.MustCompile(`^(\s*- --nodes=)(\d+:\d+):(\S+)$`)
	machineTypeLine = regexp.MustCompile(`^(DefaultMachineType: )(\S+)$`)
)

// textEdit classifies the change of a file, or of a launch template's user data.
func (j judge) textEdit(r preview.Resource, f preview.Field) (Effect, string) {
	t := f.Text.Map(withoutChecksum)
	lost, gained := t.Lines()
	text := describeText(f.Name, lost, gained)
	switch {
	case r.Name == completedSpec, !t.Differs():
		return Neutral, text
	case f.Name == "Contents" && hasSameValue(t, nil):
		return Neutral, text
	case j.followsTheGroups(r, t), j.lacksOnlyTheBalancer(t):
		return Neutral, text
	case dropsDigests(t):
		return Removes, text
	case differsOnlyInDigests(t): // a tag was pushed again, or the last update could not look it up
		return Harmless, text
	case j.followsTheAddon(r, t):
		return Neutral, text
	case len(lost) == 0 && len(gained) > 0 && j.isWrittenByAnEdit(r): // the operator has asked for it
		return Harmless, text
	case len(lost) > 0 && len(gained) == 0:
		return Removes, text
	}

	return Unclassified, text
}

func withoutChecksum(line string) string {
	if checksumLine.MatchString(line) {
		return ""
	}
	return line
}

// followsTheGroups reports whether a file is only told the sizes and instance types that the groups have, or get in the same update.
func (j judge) followsTheGroups(r preview.Resource, t *preview.Text) bool {
	if j.Cloud == nil {
		return false
	}

	rest := t.Map(func(line string) string { return machineTypeLine.ReplaceAllString(withoutSizes(line), "$1") })
	if rest.Differs() {
		return false
	}

	_, gained := t.Lines()
	for _, line := range gained {
		if !j.isOfAGroup(r, line) {
			return false
		}
	}
	return true
}

func withoutSizes(line string) string { return nodeGroupLine.ReplaceAllString(line, "$1$3") }

// isOfAGroup reports whether a line of a file has the sizes or the instance type that a group has after the update.
func (j judge) isOfAGroup(r preview.Resource, line string) bool {
	if j.Cloud == nil {
		return false
	}

	for _, g := range j.Cloud.Groups {
		sizes := j.after(groupTask, g.ID, "MinSize", g.Min) + ":" + j.after(groupTask, g.ID, "MaxSize", g.Max)
		if strings.HasSuffix(line, "--nodes="+sizes+":"+g.ID) {
			return true
		}

		machineType := j.after(templateTask, g.ID, "InstanceType", g.Template.MachineType)
		if r.Name == "nodeupconfig-"+g.Name && strings.HasSuffix(line, ": "+machineType) {
			return true
		}
	}

	return false
}

// lacksOnlyTheBalancer reports whether a file would only lose the addresses of a load balancer that the preview has not found. The update
// finds it.
func (j judge) lacksOnlyTheBalancer(t *preview.Text) bool {
	missesBalancer := slices.ContainsFunc(j.preview.Resources, func(r preview.Resource) bool { return r.Action == preview.Create && j.isNeverFound(r) })
	if !missesBalancer {
		return false
	}

	lines := []string{"ApiserverAdditionalIPs:", "APIServerIPs:"}
	for _, lb := range j.Cloud.LoadBalancers {
		lines = append(lines, lists.Map(lb.Addresses, func(a netip.Addr) string { return "- " + a.String() })...)
	}
	return !withoutLines(t, lines).Differs()
}

func withoutLines(t *preview.Text, lines []string) *preview.Text {
	return t.Map(func(line string) string {
		if slices.Contains(lines, line) {
			return ""
		}
		return line
	})
}

// after returns the value that a field of a resource has after the update.
func (j judge) after(task, name, field string, today any) string {
	r, _ := lists.Find(j.preview.Resources, func(r preview.Resource) bool { return r.Type == task && r.Name == name })
	if value := r.Field(field).New; value != "" {
		return value
	}
	return fmt.Sprint(today)
}

func differsOnlyInDigests(t *preview.Text) bool {
	return !t.Map(func(line string) string { return imageDigest.ReplaceAllString(line, "") }).Differs()
}

// DropsDigests reports whether a file would only lose the digests of images.
func (c Change) DropsDigests() bool {
	return c.Field.Text != nil && dropsDigests(c.Field.Text.Map(withoutChecksum))
}

func dropsDigests(t *preview.Text) bool {
	lost, gained := t.Lines()
	hadDigest := slices.ContainsFunc(lost, imageDigest.MatchString)
	lacksDigest := slices.ContainsFunc(gained, func(line string) bool { return !imageDigest.MatchString(line) })
	return hadDigest && lacksDigest && differsOnlyInDigests(t)
}

// Values returns what a change overwrites and what it writes, without the checksums of other files.
func (c Change) Values() []preview.Item {
	f := c.Field
	switch {
	case f.Unreadable:
		return []preview.Item{{Value: notUnderstood}}
	case f.Text != nil:
		f.Text = f.Text.Map(withoutChecksum)
	}
	return slices.Concat(f.Diff())
}

// Without returns the change of a file without some of its lines. Any other change stays as it is.
func (c Change) Without(omits func(line string) bool) Change {
	if c.Field.Text == nil || isPolicy(c.Field) {
		return c
	}

	lost, gained := c.Field.Text.Map(withoutChecksum).Lines()
	lost, gained = slices.DeleteFunc(lost, omits), slices.DeleteFunc(gained, omits)

	c.Field.Text = &preview.Text{Passages: []preview.Passage{{Old: lost, New: gained}}}
	c.Text = describeText(c.Field.Name, lost, gained)
	return c
}

func describeText(field string, lost, gained []string) string {
	if len(lost)+len(gained) == 0 {
		return "move or repeat lines of " + field
	}
	return "change " + field + describeChange(describeLines(lost), describeLines(gained))
}

// A file can hold any secret of the operator's. So a line is shown only as far as it is known to have none.
var (
	// setting is KEY: VALUE in YAML or JSON, and assignment a flag or a variable. Neither matches the padding of base64, or USER:PASSWORD.
	setting    = regexp.MustCompile(`^(?:- +)?"?([A-Za-z][\w./-]{0,80})"?(: +|:$)"?(.*?)"?,?$`)
	assignment = regexp.MustCompile(`^(?:- +)?(?:export +)?"?(--[a-z][a-z0-9-]{0,80}|[A-Z][A-Z0-9_]{0,80})(=)"?([^=].*?)"?,?$`)
	// plainValue is a boolean, the sizes of a group, a number with its unit, a version, or an address.
	plainValue = regexp.MustCompile(`^(true|false|\{\}|\[\]|\d+:\d+:[\w.-]+\.k8s\.local|v?\d{1,9}([./:]\d{1,5}){0,4}([a-zA-Z%]{1,2}|(\d*[hms])+)?)?$`)
	// publicKey names a value that is no credential, and secretKey one that may be, even if it is a number.
	publicKey = regexp.MustCompile(`(?i)(version|image|type|class|provider|mode|level|policy|name|kind|effect|operator|path|port)$`)
	secretKey = regexp.MustCompile(`(?i)secret|token|pass|key|credential|^value$`)
	word      = regexp.MustCompile(`^[\w./:@+*,-]{1,200}$`)
)

// maxLines bounds the lines of a file in a text.
const maxLines = 6

func describeLines(lines []string) string {
	var shown []string
	for _, line := range lines {
		text := describeLine(strings.TrimSpace(line))
		if text != "" && len(shown) < maxLines {
			shown = append(shown, text)
		}
	}

	more := len(lines) - len(shown)
	switch {
	case len(lines) == 0:
		return "nothing"
	case len(shown) == 0:
		return humanize.Count(more, "line") + " that may be secret"
	case more > 0:
		return strings.Join(shown, ", ") + " and " + humanize.Count(more, "other line")
	}

	return strings.Join(shown, ", ")
}

// describeLine returns a setting, in quotes, and with its value only if that cannot be a secret. It returns "" for any other line.
func describeLine(line string) string {
	m := setting.FindStringSubmatch(line)
	if m == nil {
		m = assignment.FindStringSubmatch(line)
	}
	if m == nil {
		return ""
	}

	key, separator, value := m[1], m[2], m[3]
	isPublicWord := publicKey.MatchString(key) && word.MatchString(value)
	isSafe := plainValue.MatchString(value) || isPublicWord
	if secretKey.MatchString(key) || !isSafe {
		return `"` + key + separator + `(not shown)"`
	}
	return `"` + redact.Text(key+separator+shortenDigests(value)) + `"`
}

func shortenDigests(text string) string {
	return imageDigest.ReplaceAllStringFunc(text, func(digest string) string { return digest[:len("@sha256:")+12] })
}
