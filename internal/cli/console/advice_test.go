package console

import (
	"strings"
	"testing"
)

func TestCommandsInAdviceCanBeCopied(t *testing.T) {
	var out strings.Builder
	PrintAdvice(&out, 40, "MU704", "a version is pending: 1.35.0 in the spec",
		"apply it first, with kOps 1.35: kops update cluster a.k8s.local --yes && kops rolling-update cluster a.k8s.local --yes; "+
			`or revert it: kubectl patch x -p '{"a": 1, "b": 2}'. Then plan again`)
	const want = `  MU704  a version is pending: 1.35.0 in
         the spec
         apply it first, with kOps 1.35:
           kops update cluster a.k8s.local --yes &&
           kops rolling-update cluster a.k8s.local --yes
         or revert it:
           kubectl patch x -p '{"a": 1, "b": 2}'
         Then plan again
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}

func TestASubjectThatIsLongerThanItsColumnMovesTheWholeTextBelowTheLabel(t *testing.T) {
	var out strings.Builder
	PrintAdvice(&out, 40, "MU750  high", "AutoScalingGroup/nodes-us-east-1a: an update would reduce MaxSize", "fix: edit the spec")

	const want = `  MU750  high
    AutoScalingGroup/nodes-us-east-1a:
    an update would reduce MaxSize
    fix: edit the spec
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}

func TestAWideCharacterTakesTwoColumns(t *testing.T) {
	var out strings.Builder
	PrintAdvice(&out, 20, "-", "本番 本番 本番 本番")
	FoldRowsTo(&out, [][]string{{"本番", "a"}, {"stage", "b"}}, 40)

	const want = "  -  本番 本番 本番\n     本番\n  本番   a\n  stage  b\n"
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}
