package preview

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// parsed reads a preview in which | stands for a tab.
func parsed(t *testing.T, text string) Result {
	t.Helper()
	result, err := Parse(strings.ReplaceAll(text, "|", "\t") + "\n" + end)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestValuesAreComparedByMeaning(t *testing.T) {
	today := map[string]string{"Owner": "a, b: c", "flow": "x} -> {y"}
	for lines, want := range map[string]string{
		"  |Tags| {a: 1, Owner: Platform, Payments} -> {a: 1}":                    `["Owner: Platform, Payments"] []`,
		"  |Tags| {flow: staging -> production, a: 1} -> {a: 1}":                  `["flow: staging -> production"] []`,
		"  |Tags| <nil> -> {flow: a -> b}":                                        `[] ["flow: a -> b"]`,
		"  |Tags| {Owner: a, b: c, flow: x} -> {y, k: } -> {k: }":                 `["Owner: a, b: c" "flow: x} -> {y"] []`,
		"  |Tags\n  || {a: 1, Description: one\n  ||- two, Cost: 4711} -> {a: 1}": `["Cost: 4711" "Description: one\n- two"] []`,
		"  |Groups| [id:sg-2, id:sg-1] -> [name:api-elb id:sg-1]":                 `["sg-2"] []`,
		"  |Groups| [id:sg-1] -> [name:nlb-sg-2 id:sg-2, name:masters id:sg-1]":   `[] ["sg-2"]`,
		"  |Backend| name:api -> name:api id:7":                                   `[] []`,
		"  |Subnet| name:a id:subnet-1 -> name:a id:subnet-2":                     `["a"] ["a"]`,
		"  |Type|  -> LB-S": `[] ["LB-S"]`,
	} {
		f := parsed(t, modifies+"  Task/name\n"+lines).Resources[0].Fields[0]
		if f.Name == "Tags" {
			f = f.WithEntries(today)
		}
		if lost, gained := f.Diff(); fmt.Sprintf("%q %q", lost, gained) != want || f.Unreadable {
			t.Errorf("%s: loses %q and gains %q (%+v), want %s", lines, lost, gained, f, want)
		}
	}
}

func TestNoLineOfAReportIsDropped(t *testing.T) {
	const group = "  AutoscalingGroup/nodes\n"
	for name, text := range map[string]string{
		"no arrow":            modifies + group + "  |MaxSize| 3",
		"two arrows":          modifies + group + "  |Description| a -> b -> c",
		"no field":            modifies + group,
		"kOps's own error":    modifies + group + "   internal consistency error!\n    actual: &{}",
		"a line in a diff":    modifies + group + "  |UserData\n  ||+ a\n  ||? b",
		"a new first heading": "Will replace resources:\n" + group,
		"a new last heading":  createsSSH + "Will replace resources:\n" + group,
		"a stray line":        modifies + groupSize + "and more",
	} {
		resources := parsed(t, text).Resources
		if last := resources[len(resources)-1]; last.Action != Unknown && !slices.ContainsFunc(last.Fields, func(f Field) bool { return f.Unreadable }) {
			t.Errorf("%s: %+v looks understood", name, resources)
		}
	}
}

func TestWhatAnOverrideLeavesOutIsKeptApart(t *testing.T) {
	// These lines follow v1.36.2:upup/pkg/fi/context.go, Render.
	p := parsed(t, "Object from different phase did not match, problems possible:\n  AutoscalingGroup/?\n  |MaxSize| 6 -> 3\n\n"+
		"W0103 08:00:00.000000    1 executor.go:130] Lifecycle set to ExistsAndWarnIfChanges and object was not found.\nUpgrading is recommended\n"+modifies+template)
	if len(p.Resources) != 1 || len(p.Withheld) != 1 || p.Withheld[0].Field("MaxSize").Old != "6" || p.Uncreated != 1 {
		t.Errorf("got %+v", p)
	}
}

func TestAPassageIsTriedInEachPlaceWhereItFits(t *testing.T) {
	text := parseDiff([]string{"...", "  b", "+ x", "  c", "...", ""})
	for today, want := range map[string][]string{
		"":              nil,
		"a\nb\n\nc\nd":  {"a\nb\nx\nc\nd"},
		"b\nc\nb\nc":    {"b\nx\nc\nb\nc", "b\nc\nb\nx\nc"},
		"another\ntext": nil,
	} {
		text.Today = today
		if _, got := text.Whole(); !slices.Equal(got, want) {
			t.Errorf("%q becomes %q, want %q", today, got, want)
		}
	}
}

func TestEachChangedFileOfARealPreviewIsFoundInTheStateStore(t *testing.T) {
	found := []string{taskOfChannel("prod.k8s.local"), taskOfAddon("prod.k8s.local", addons.Addon{Name: "coredns.addons.k8s.io", ID: "k8s-1.12"})}
	for _, key := range []string{"igconfig/node/nodes-us-east-1a/nodeupconfig.yaml", "manifests/etcd/main-control-plane-us-east-1a.yaml"} {
		found = append(found, taskOfFile("prod.k8s.local", "prod.k8s.local/"+key))
	}
	for _, name := range found {
		if !strings.Contains(captured(t), "/"+name+"\n") {
			t.Errorf("kOps has no task %s", name)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(createsSSH + modifies + template + policy + groupSize + tags)
	f.Fuzz(func(t *testing.T, report string) {
		result, err := Parse(report + "\n" + end)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range result.Resources {
			for _, field := range r.Fields {
				if !field.Equal(field) {
					t.Errorf("%+v differs from itself", field)
				}
				if field.Text != nil {
					field.Text.Whole()
				}
			}
		}
	})
}
