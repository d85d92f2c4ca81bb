package kops

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// internalNames has the fields that an upgrade path edits and that kOps's internal API, by which kops edit goes, names differently
// from some release on. They were found by comparing pkg/apis/kops with pkg/apis/kops/v1alpha2 at each tag. The rows apply in order.
var internalNames = []struct {
	since    Release
	from, to string
}{
	{23, "spec.externalDns.", "spec.externalDNS."},
	{23, "spec.kubeAPIServer.targetRamMb", "spec.kubeAPIServer.targetRamMB"},
	{23, "spec.networking.amazonvpc.imageName", "spec.networking.amazonvpc.image"},
	{23, "spec.networking.amazonvpc.initImageName", "spec.networking.amazonvpc.initImage"},
	{26, "spec.awsLoadBalancerController.", "spec.cloudProvider.aws.loadBalancerController."},
	{26, "spec.cloudConfig.awsEBSCSIDriver.", "spec.cloudProvider.aws.ebsCSIDriver."},
	{26, "spec.masterKubelet.", "spec.controlPlaneKubelet."},
	{26, "spec.networkCIDR", "spec.networking.networkCIDR"},
	{26, "spec.networking.amazonvpc.", "spec.networking.amazonVPC."},
	{26, "spec.nodeTerminationHandler.", "spec.cloudProvider.aws.nodeTerminationHandler."},
	{26, "spec.serviceClusterIPRange", "spec.networking.serviceClusterIPRange"},
}

// editPath returns a path of the manifest as a release's kops edit takes it.
func editPath(path string, r Release) string {
	for _, name := range internalNames {
		if r >= name.since && strings.HasPrefix(path, name.from) {
			path = name.to + strings.TrimPrefix(path, name.from)
		}
	}

	return path
}

// EditScript returns the commands with which a release makes some edits of the spec, one for each object. Where the release has no
// flags for them, the command opens an editor, and a note says what to change.
func (s Spec) EditScript(t shell.Target, r Release, edits ...Edit) (script shell.Script) {
	var groups []string
	byGroup := map[string][]Edit{}
	for _, e := range edits {
		if byGroup[e.Group] == nil {
			groups = append(groups, e.Group)
		}
		byGroup[e.Group] = append(byGroup[e.Group], e)
	}

	for _, group := range groups {
		script = script.Then(s.editObject(t, r, group, byGroup[group]))
	}

	return script
}

func (s Spec) editObject(t shell.Target, r Release, group string, edits []Edit) shell.Script {
	var unset, set []string
	hasMap, hasComma, onlyScalars := false, false, true
	for _, e := range edits {
		// kOps adds to a list or a map, so the old one is removed first. It applies --unset before --set.
		isScalar := e.value != nil && e.value.Kind == yaml.ScalarNode
		if !isScalar && s.fieldAt(group, e.Path).IsSet() {
			unset = append(unset, "--unset", editPath(e.Path, r))
		}
		for _, value := range e.values() {
			set = append(set, editPath(e.Path, r)+"="+value)
		}
		hasMap = hasMap || e.value != nil && e.value.Kind == yaml.MappingNode
		onlyScalars = onlyScalars && isScalar
		for _, item := range NewField(e.value).Items() {
			hasComma = hasComma || strings.Contains(item.Text(), ",") // at which kOps would split the item
		}
	}

	hasFlags := r.Has(editFlags) && !hasComma && (!hasMap || r.Has(editSetsMaps))
	onlyVersion := len(edits) == 1 && edits[0].Path == KubernetesVersionPath
	switch {
	case hasFlags:
		return shell.Script{Commands: []shell.Line{allowOverrides(r, EditorCommand(t, group).Add("%s", slices.Concat(unset, SetFlags(set))))}}
	case r.Has(setCommand) && onlyScalars, !r.Has(editFlags) && onlyVersion:
		return shell.Script{Commands: []shell.Line{allowOverrides(r, t.Kops("set %s", object(group)).Add("%s", set))}}
	}

	return shell.Script{Notes: lists.Map(edits, Edit.editorNote), Commands: []shell.Line{EditorCommand(t, group)}}
}

// KubernetesVersionPath is the field that every release can set from the command line (v1.18.3:pkg/commands/set_cluster.go).
const KubernetesVersionPath = "spec.kubernetesVersion"

// EditorCommand returns the command that opens an instance group in an editor, or the cluster if group is empty.
func EditorCommand(t shell.Target, group string) shell.Line { return t.Kops("edit %s", object(group)) }

func object(group string) []string {
	if group == "" {
		return []string{"cluster"}
	}

	return []string{"instancegroup", group}
}

// SetImageScript returns the commands with which a release sets spec.image of some instance groups to the value of the shell
// variable ami.
func SetImageScript(t shell.Target, r Release, groups []string) (script shell.Script) {
	for _, group := range groups {
		command := EditorCommand(t, group)
		switch {
		case r.Has(editFlags):
			command = allowOverrides(r, command.Add(`--set "spec.image=$ami"`))
		case r.Has(setCommand):
			command = allowOverrides(r, t.Kops("set %s", object(group)).Add(`"spec.image=$ami"`))
		default:
			script.Notes = []string{"In each editor, set spec.image to the ID that is printed before it opens"}
			script.Commands = append(script.Commands, shell.Command(`echo "$ami"`))
		}
		script.Commands = append(script.Commands, command)
	}

	return script
}

// allowOverrides adds the feature flag that older releases need for an edit without an editor. The operator's own flags stay, since
// kOps may refuse the spec without them.
func allowOverrides(r Release, command shell.Line) shell.Line {
	if r.Has(EditSetFlag) {
		return command
	}

	return shell.Command(`KOPS_FEATURE_FLAGS="${KOPS_FEATURE_FLAGS-},SpecOverrideFlag" %s`, command)
}

// values returns what follows PATH= in each --set of the edit.
func (e Edit) values() (values []string) {
	f := NewField(e.value)
	for key, entry := range f.Entries() {
		values = append(values, key+"="+entry.Text())
	}
	if items := f.Items(); len(items) > 0 {
		values = append(values, strings.Join(lists.Map(items, Field.Text), ","))
	}
	if f.Text() != "" {
		values = append(values, f.Text())
	}

	return values
}

func (e Edit) editorNote() string {
	if e.value == nil {
		return "In the editor, remove " + e.Path
	}

	values := e.values()
	if items := NewField(e.value).Items(); len(items) > 0 {
		values = lists.Map(items, Field.Text)
	}

	return fmt.Sprintf("In the editor, set %s to %s", e.Path, strings.Join(values, " and "))
}
