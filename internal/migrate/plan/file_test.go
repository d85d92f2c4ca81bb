package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func testPlanFile(t testing.TB) File {
	t.Helper()
	return NewFile(MustPlan(t, Gossiping(3, 20)), []Fact{newFact("nodes-a", "launch template", "version 4")})
}

func TestAPlanSurvivesItsFile(t *testing.T) {
	f := testPlanFile(t)
	for name, write := range map[string]func() ([]byte, error){"JSON": f.JSON, "YAML": f.YAML} {
		data, err := write()
		if err != nil {
			t.Fatal(err)
		}
		got, err := Read(t.Context(), "plan."+name, data, "atlas.k8s.local")
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if diff := cmp.Diff(f, got, cmpopts.EquateEmpty(), cmpopts.IgnoreUnexported(Problem{})); diff != "" {
			t.Errorf("%s (-wrote +read):\n%s", name, diff)
		}
	}
}

func TestUnusablePlanFileReportsWhatDiffers(t *testing.T) {
	yaml, err := testPlanFile(t).YAML()
	if err != nil {
		t.Fatal(err)
	}
	text := string(yaml)
	edit := func(old, new string) string {
		if !strings.Contains(text, old) {
			t.Fatalf("the file has no %q", old)
		}
		return strings.Replace(text, old, new, 1)
	}
	start := Gossiping(3, 20).firstStartState()
	crowded := start
	crowded.ControlPlane = ControlPlaneNodes{GossipKnown: 15, NoGossipKnown: 10}
	from, to := strings.Index(text, "  - number: 9\n"), strings.Index(text, "  - number: 10\n")
	for name, test := range map[string]struct {
		data    string
		cluster string
		want    string
	}{
		"a step taken out":       {text[:from] + text[to:], "", "edited since it was written (checksum "},
		"which step it was":      {text[:from] + text[to:], "", "step 9 is remove-policy, but should be update-control-plane"},
		"a step's words changed": {edit("title: delete dns-controller", "title: take it easy"), "", "step 11 (remove-dns-controller) was changed"},
		"a fact changed":         {edit("value: version 4", "value: version 5"), "", "a field outside its steps was changed"},
		"another cluster":        {text, "boreas.k8s.local", "a plan for atlas.k8s.local, not for boreas.k8s.local"},
		"an older format":        {edit("plan/v1", "plan/v0"), "", `written in format "muster.dev/plan/v0", and this muster reads "muster.dev/plan/v1"`},
		"a field of the future":  {text + "surprise: 1\n", "", `unknown field "surprise"`},
		"no plan":                {"kind: Cluster\n", "", `it has no field "format"`},
		"nothing":                {"", "", `it has no field "format"`},
		"no YAML":                {"\t- {", "", "not a plan: yaml"},
		"a key twice":            {text + "id: x\n", "", "not a plan"},
		"a state that is none":   {edit(fmt.Sprint("- state: ", start.key()), fmt.Sprint("- state: ", crowded.key())), "", `its field "problem" was edited: cluster atlas.k8s.local has 25 control-plane nodes`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Read(t.Context(), "plan.yaml", []byte(test.data), test.cluster)
			if _, ok := errors.AsType[*FileError](err); !ok {
				t.Fatalf("error %v, want a FileError", err)
			}
			if !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %q, want it to say %q", err, test.want)
			}
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("error has more than one line: %q", err)
			}
		})
	}
}

func TestAPlanKnowsTheKopsThatMadeItsCluster(t *testing.T) {
	pl := MustPlan(t, Gossiping(3, 2))
	if got := NewFile(pl, SpecFacts("atlas.k8s.local", []byte("spec"), "1.35.2")).KopsVersion(); got != "1.35.2" {
		t.Errorf("KopsVersion() = %q, want 1.35.2", got)
	}
	if got := NewFile(pl, nil).KopsVersion(); got != "" {
		t.Errorf("KopsVersion() of a plan without facts = %q, want none", got)
	}
}

func TestWhatChangedSinceIsNamed(t *testing.T) {
	then := []Fact{
		newFact("nodes-a", "launch template", "version 4"), newFact("nodes-a", "generations", "new"),
		newFact("nodes-b", "generations", "new"), newFact("nodes.atlas.k8s.local", "permissions", "same", "before"),
	}
	now := []Fact{
		newFact("nodes-a", "launch template", "version 5"), newFact("nodes-a", "generations", "new"),
		newFact("nodes.atlas.k8s.local", "permissions", "same", "after"), newFact("nodes-c", "generations", "new"),
	}
	want := []string{
		"nodes-a   launch template   version 4 -> version 5",
		"nodes-b   generations   new -> gone",
		"nodes.atlas.k8s.local   permissions   same -> same, with other contents",
		"nodes-c   generations   not there -> new",
	}
	if diff := cmp.Diff(want, Changed(then, now)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := Changed(then, then); len(got) > 0 {
		t.Errorf("nothing changed, and it says %q", got)
	}
}

func FuzzRead(f *testing.F) {
	yaml, err := testPlanFile(f).YAML()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(yaml)
	f.Add([]byte("format: muster.dev/plan/v1\nid: x\n"))
	f.Add([]byte("format: muster.dev/plan/v1\nproblem: {starts: [{state: 18446744073709551615}]}\n"))
	f.Add([]byte("&a [*a]"))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := Read(t.Context(), "f", data, "")
		var fail *FileError
		switch {
		case err != nil && !errors.As(err, &fail):
			t.Errorf("error %v is no FileError", err)
		case err == nil && got.digest() != got.ID:
			t.Error("a file was read whose seal is broken")
		}
	})
}

// Facts compare by the digest of a role's permissions; the permissions themselves are kept for display.
func TestPermissionsFactListsThePermissions(t *testing.T) {
	facts := func(action string) Fact {
		policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"` + action + `","Resource":"*"}]}`
		all := Facts("atlas.k8s.local", nil, "1.35.2", Stored{}, &cloud.Observation{Roles: []cloud.Role{{Name: "nodes.atlas.k8s.local", Policies: map[string]string{"p": policy}}}})
		return all[slices.IndexFunc(all, func(f Fact) bool { return f.What == "permissions" })]
	}
	was, is := facts("ec2:DescribeInstances"), facts("ec2:DescribeInstanceTypes")
	if diff := cmp.Diff([]string{"ec2:DescribeInstances on *"}, was.Description); diff != "" {
		t.Errorf("it says (-want +got):\n%s", diff)
	}
	if got := Changed([]Fact{was}, []Fact{is}); len(got) != 1 {
		t.Errorf("changed %q; want the one fact", got)
	}
}

func TestDiff(t *testing.T) {
	with, without := MustPlan(t, Gossiping(3, 20)), MustPlan(t, func() *Problem { p := Gossiping(3, 20); p.NoTemporaryChanges = true; return p }())
	got := strings.Join(Diff(with, without), "\n")
	for _, want := range []string{"temporary changes   true -> false", "replacements per worker   1 -> 2", "- 3  keep dns-controller running", "+ 9  replace the other workers, 1 at a time"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
	if same := Diff(with, with); len(same) > 0 {
		t.Errorf("a plan differs from itself: %q", same)
	}
	if with.Problem.To != cluster.None {
		t.Error("the fixture is not what the test means")
	}
}
