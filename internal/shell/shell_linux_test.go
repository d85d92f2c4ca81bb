package shell_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/shelltest"
)

// oddNames are possible in the API, the cloud or a path.
var oddNames = []string{
	"web", "", "web;echo RAN", "$(echo RAN)", "`echo RAN`", "it's", `"a b"`, `a\nb\`, "!!", "*", "~", "{a,b}", "=ls", "#", "a && echo RAN", "%s",
	`module.kops["prod eu"]`, "a\necho RAN", "a\rb\tc", "\x1b[2J", "\xff", "größe", "a\u202eb",
}

func TestEveryNameArrivesAsOneArgument(t *testing.T) {
	line := shell.Command("printf '<%%s>' %s", oddNames).String()
	if strings.ContainsAny(line, "\n\r\t\x1b\u202e") {
		t.Errorf("a terminal would act on %q", line)
	}
	shelltest.Each(t, func(t *testing.T, run shelltest.Run) {
		if got, code := run(line); got != "<"+strings.Join(oddNames, "><")+">" || code != 0 {
			t.Errorf("%s\nprinted %q, exit code %d", line, got, code)
		}
	})
}

func TestANoteRunsNothing(t *testing.T) {
	script := shell.Script{Notes: oddNames, Commands: []shell.Line{shell.Command("echo done")}}
	shelltest.Each(t, func(t *testing.T, run shelltest.Run) {
		if got, code := run(strings.Join(script.Lines(), "\n")); got != "done\n" || code != 0 {
			t.Errorf("printed %q, exit code %d", got, code)
		}
	})
}

func TestFieldsKeepTheirSpacesOnRequest(t *testing.T) {
	script := shell.Script{Commands: []shell.Line{
		shell.KeepSpaces(), shell.Capture("v", shell.Command("printf %s", `a["b c"]\nd\te\n`)), shell.Command("printf '<%%s>' %s", shell.Fields("v")),
	}}
	shelltest.Each(t, func(t *testing.T, run shelltest.Run) {
		if got, _ := run(strings.Join(script.Lines(), "\n")); got != `<a["b c"]><d><e>` {
			t.Errorf("printed %q", got)
		}
	})
}

func TestACommandIsCutOutOfAdviceWhole(t *testing.T) {
	for _, name := range append(oddNames, "a. b", "a; b", ": kubectl delete ns shop") {
		first, second := shell.Target{}.Kubectl("get %s", name), shell.Target{Name: "a.k8s.local"}.Kops("update cluster")
		before, command, after := shell.CutCommand("relax it: " + shell.Chain(first, second).String() + ". Then wait")
		if want := []string{first.String() + " &&", second.String()}; before != "relax it:" || !slices.Equal(command, want) || after != "Then wait" {
			t.Errorf("%q: got %q, %q, %q", name, before, command, after)
		}
	}
}
