package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/testing/pathtest"
)

// stepsOf returns the steps before each stage of a case's path, each as "MINOR: text" and its commands.
func stepsOf(t *testing.T, c pathtest.FileCase) (steps []string) {
	t.Helper()
	version, kubernetes, _ := strings.Cut(cmp.Or(c.From, "1.18.3 1.17.17"), " ")
	start := startAt(t, version, kubernetes, "")
	start.Cluster.Cloud = cmp.Or(cluster.Cloud(c.Cloud), cluster.AWS)

	var err error
	if start.Spec, err = cluster.ParseKopsSpec(c.Manifest(t)); err != nil {
		t.Fatal(err)
	}

	path := FindPathFromGossip(start)
	stages := path.Stages
	if path.AfterMigration != nil {
		stages = append(stages, *path.AfterMigration)
	}
	for _, stage := range stages {
		for _, p := range stage.First {
			commands := strings.ReplaceAll(strings.Join(p.Lines(), "\n"), " --name a.k8s.local", "")
			steps = append(steps, fmt.Sprintf("%d: %s\n%s", minorIn(t, stage.KubernetesVersion), p.Text, commands))
		}
	}

	return steps
}

func TestThePathReadsWhatTheSpecPointsTo(t *testing.T) {
	// Any hook, group or bastion brings some advice, whatever its content.
	isGeneral := func(step string) bool {
		return strings.Contains(step, "installing them") || strings.Contains(step, "httpTokens") || strings.Contains(step, "bastion's new address")
	}

	for _, c := range pathtest.ReadFileCases(t, "testdata/files.yaml") {
		t.Run(c.Name, func(t *testing.T) {
			// A case's path may skip kOps 1.26, which moves some of the usual steps.
			withoutStage := func(step string) string { return strings.SplitN(step[len("18: "):], "\n", 2)[0] }
			usual := lists.Map(stepsOf(t, pathtest.FileCase{From: c.From, Cloud: c.Cloud}), withoutStage)
			added := slices.DeleteFunc(stepsOf(t, c), func(step string) bool { return slices.Contains(usual, withoutStage(step)) || isGeneral(step) })

			text := strings.Join(added, "\n")
			if len(added) != len(c.Want) || strings.Contains(text, "c2VjcmV0") {
				t.Fatalf("got\n%s\nwant %q, and no secret", text, c.Want)
			}
			for _, want := range c.Want {
				at := slices.IndexFunc(added, func(step string) bool {
					return strings.HasPrefix(step, want[0]+": ") && strings.Contains(step, want[1])
				})
				if at < 0 {
					t.Fatalf("got\n%s\nwant %q", text, want)
				}
				wantInOrder(t, added[at], want[1:]...)
			}
		})
	}
}

func TestNoCommandUndoesWhatTheOperatorHasMovedInAnEditor(t *testing.T) {
	const keys = "kubeAPIServer: {serviceAccountKeyFile: [/srv/kubernetes/server.key, /srv/kubernetes/service-account.key, /srv/kubernetes/own.pub]}"
	for _, version := range []string{"1.18.3", "1.21.5"} {
		var texts []string
		for _, stage := range stagesOf(startAt(t, version, version, keys)) {
			texts = append(texts, lists.Map(stage.First, func(p Prerequisite) string { return p.Text + strings.Join(p.Lines(), "\n") })...)
		}

		before, after, _ := strings.Cut(strings.Join(texts, "\n"), "Have whatever writes the file of /srv/kubernetes/own.pub in spec.kubeAPIServer.serviceAccountKeyFile")
		if !strings.Contains(before, "serviceAccountKeyFile to /srv/kubernetes/own.pub\n") || after == "" || strings.Contains(after, "serviceAccountKeyFile") {
			t.Errorf("kOps %s: got\n%s", version, strings.Join(texts, "\n"))
		}
	}
}

func TestNoStageMountsTheAuditPolicysDirectoryTwice(t *testing.T) {
	for _, tt := range []struct {
		kops, policy string
		wants126     bool
	}{
		{"1.25.4", "/srv/kubernetes/kube-apiserver/policy", false},
		{"1.26.2", "/srv/kubernetes/kube-apiserver/policy", false},
		{"1.21.5", "/srv/kubernetes/assets/policy", false},
		{"1.25.4", "/srv/kubernetes/kube-apiserver/audit/policy", true},
		{"1.26.6", "/etc/kubernetes/audit/policy", true},
	} {
		stages := stagesOf(startAt(t, tt.kops, "1.21.14", "kubeAPIServer: {auditPolicyFile: "+tt.policy+"}"))
		if has126 := slices.ContainsFunc(stages, func(s Stage) bool { return s.KopsVersion == "1.26.6" }); has126 != tt.wants126 || len(stages) != 10 {
			t.Errorf("%+v: got %s", tt, stages)
		}
	}
}
