package drift

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/shell"
)

// NextManifests returns the manifests that kOps would apply after the update of a preview, by the name of their add-on.
func (c Cluster) NextManifests(p preview.Result) map[string]addondiff.Manifest {
	channel, _ := p.Channel(c.Name).After()
	entries, _ := addons.Parse([]byte(channel)) // without them, an add-on changes if its file does

	manifests := map[string]addondiff.Manifest{}
	for _, a := range c.Addons {
		next := addondiff.Manifest{Addon: a.Addon, Objects: a.Objects} // which stays if the preview does not show the new one
		for _, entry := range entries {
			if entry.Name == a.Name {
				next.Addon = entry
			}
		}

		file := p.Manifest(c.Name, a.Addon)
		if file == nil && next.Hash == a.Hash && next.ID == a.ID {
			continue
		}

		text, isCertain := textAfter(file, next.Addon)
		objects, err := addondiff.Parse([]byte(text))
		isReadable := text != "" && err == nil
		if isReadable {
			next.Objects = objects
		}
		next.IsGuess = !isReadable || !isCertain
		manifests[a.Name] = next
	}
	return manifests
}

// textAfter returns an add-on's manifest after a change; empty if it is unknown. The passages of kOps's diff may fit in several places.
// The hash in the channel tells which is right, unless the manifest has other empty lines than those between its objects.
func textAfter(change *preview.Text, entry addons.Addon) (_ string, isCertain bool) {
	likely, ok := change.After()
	if !ok {
		return "", false
	}

	_, readings := change.Whole()
	for _, text := range append([]string{likely}, readings...) {
		if entry.Matches([]byte(strings.ReplaceAll(text, "\n---\n", "\n\n---\n\n"))) {
			return text + "\n", true
		}
	}
	return likely, len(readings) <= 1
}

// lostEdits returns a change for each edit of an add-on's object that the manifests of the preview would undo.
func (j judge) lostEdits() (all []Change) {
	manifests := j.NextManifests(j.preview)
	for _, a := range j.Addons {
		next, changes := manifests[a.Name]
		if !changes {
			continue
		}

		for _, e := range a.Lost(next, j.Outcomes) {
			c := changeOfAddon(e)
			c.Remake = j.Remakes.of(e)
			all = append(all, c)
		}
	}
	return all
}

// changeOfAddon returns an edit as the change of a resource. Its field has only checksums, since an object may be a Secret.
func changeOfAddon(e addondiff.Edit) Change {
	today, next := e.Identity()
	field := preview.Field{Name: e.Path.String(), Old: checksumOfValue(today), New: checksumOfValue(next)}
	resource := preview.Resource{
		Action: preview.Modify, Type: e.Object.Kind, Name: path.Join(e.Object.Namespace, e.Object.Name), Fields: []preview.Field{field},
	}
	return Change{Resource: resource, Field: field, Effect: Unclassified, Text: describeLostEdit(e), AddonEdit: &e}
}

func checksumOfValue(value any) string {
	data, _ := json.Marshal(value) // it was decoded from JSON
	return fmt.Sprintf("%x", sha256.Sum256(data))
}

// followsTheAddon reports whether the manifest of an add-on is only told what its objects in the cluster have already, and the sizes of
// the groups. That is so once an edit has been put into the spec.
func (j judge) followsTheAddon(r preview.Resource, t *preview.Text) bool {
	isItsAddon := func(a addondiff.Addon) bool { return j.preview.Manifest(j.Name, a.Addon) == r.Field("Contents").Text }
	addon, found := lists.Find(j.Addons, isItsAddon)
	if !found || t.Today == "" {
		return false
	}

	_, gained := t.Lines()
	hasOtherSizes := func(line string) bool { return nodeGroupLine.MatchString(line) && !j.isOfAGroup(r, line) }
	if !slices.ContainsFunc(gained, hasOtherSizes) {
		t = t.Map(withoutSizes)
	}

	after, isKnown := t.After()
	from, fromErr := addondiff.Parse([]byte(t.Today))
	to, toErr := addondiff.Parse([]byte(after))
	return isKnown && fromErr == nil && toErr == nil && addon.Has(from, to)
}

// IsSaved reports whether a run saves an object in the cluster before it makes the change. It cannot if somebody has deleted the object.
func (c Change) IsSaved() bool {
	e := c.AddonEdit
	return e != nil && (len(e.Path) > 0 || e.WithObject)
}

// UnlabelCommand returns the command that keeps kOps from deleting an object that was made by hand; zero for any other change.
func (c Change) UnlabelCommand(t shell.Target) shell.Line {
	wasMadeByHand := c.AddonEdit != nil && len(c.AddonEdit.Path) == 0 && c.AddonEdit.WithObject
	if !wasMadeByHand {
		return shell.Line{}
	}
	return t.Kubectl("label %s %s", KubectlName(c.AddonEdit.Object), addons.NameLabel+"-")
}

// KubectlName returns the arguments that name an object to kubectl.
func KubectlName(id addondiff.ID) shell.Line {
	resource := strings.TrimSuffix(strings.ToLower(id.Kind)+"."+id.Group, ".")
	return shell.Command("%s", resource+"/"+id.Name).Flag("--namespace", id.Namespace)
}
