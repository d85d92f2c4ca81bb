package addondiff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// test/cluster makes such edits with kubectl, and has the real kOps undo them.
const deployment = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: dns
  namespace: kube-system
  labels: {addon.kops.k8s.io/name: dns, app.kubernetes.io/managed-by: kops}
  #managers
spec:
  replicas: 2
  template:
    spec:
      containers:
      - {name: dns, image: "dns:1", args: [-a, -b], resources: {requests: {cpu: "0.1"}}}
`

func parse(t *testing.T, manifest string, oldNew ...string) []Object {
	t.Helper()
	objects, err := Parse([]byte(strings.NewReplacer(oldNew...).Replace(manifest)))
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// managedFields returns those of kOps, and of one more manager, which has written some fields below spec.
func managedFields(manager, fields string) string {
	name, subresource, _ := strings.Cut(manager, "/")
	return fmt.Sprintf(`managedFields: [{manager: kops, fieldsV1: {"f:spec": {%s}}}, {manager: %q, subresource: %q, fieldsV1: {"f:spec": {%s}}}]`,
		inContainer(`".": {}, "f:name": {}`), name, subresource, fields)
}

func inPod(fields string) string { return `"f:template": {"f:spec": {` + fields + "}}" }

func inContainer(fields string) string {
	return inPod(`"f:containers": {'k:{"name":"dns"}': {` + fields + "}}")
}

func TestOnlyWhatAPersonHasEditedIsLost(t *testing.T) {
	const replicas, pod = `"f:replicas": {}`, "      containers:"
	image, selector := inContainer(`"f:image": {}`), inPod(`"f:nodeName": {}`)
	for name, c := range map[string]struct {
		old, edited, manager, fields string
		isInNextManifest             bool
		want                         string
	}{
		"an image":                    {"dns:1", "dns:2", "kubectl-set", image, false, "containers[dns].image: dns:2 -> dns:1"},
		"by a deployer":               {"dns:1", "dns:2", "argocd-controller", image, false, "containers[dns].image: dns:2 -> dns:1"},
		"the next manifest has it":    {"dns:1", "dns:2", "kubectl-set", image, true, ""},
		"a flag":                      {"-b]", "-c]", "kubectl-edit", inContainer(`"f:args": {}`), false, "containers[dns].args: [-c] -> [-b]"},
		"kubectl scale":               {"replicas: 2", "replicas: 5", "kubectl/scale", replicas, false, "spec.replicas: 5 -> 2"},
		"an autoscaler":               {"replicas: 2", "replicas: 5", "cluster-proportional/scale", replicas, false, ""},
		"a controller":                {"replicas: 2", "replicas: 5", "keda", replicas, false, ""},
		"a field from kubectl edit":   {pod, "      nodeName: a\n" + pod, "kubectl-edit", selector, false, "nodeName: a -> <nil>"},
		"a field from kubectl patch":  {pod, "      nodeName: a\n" + pod, "kubectl-patch", selector, false, ""},
		"a default":                   {pod, "      dnsPolicy: ClusterFirst\n" + pod, "kubectl-edit", inPod(`"f:dnsPolicy": {}`), false, ""},
		"an amount in other spelling": {`"0.1"`, "100m", "kubectl-edit", inContainer(`"f:resources": {"f:requests": {"f:cpu": {}}}`), false, ""},
		"a field that was removed":    {"args: [-a, -b], ", "", "kubectl-edit", image, false, "containers[dns].args: <nil> -> [-a -b]"},
	} {
		live := parse(t, deployment, c.old, c.edited, "#managers", managedFields(c.manager, c.fields))[0]
		a := Addon{Objects: parse(t, deployment), Applied: true, Live: map[ID]Object{live.ID(): live}}
		next := Manifest{Objects: a.Objects}
		if c.isInNextManifest {
			next.Objects = parse(t, deployment, c.old, c.edited)
		}
		var got []string
		for _, e := range a.Lost(next, nil) {
			got = append(got, fmt.Sprintf("%s: %v -> %v", e.Path, e.Today, e.Next))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestWholeObjectsThatWereDeletedOrCopied(t *testing.T) {
	next := Manifest{Name: "dns", Objects: parse(t, deployment)}
	next.Prune.Kinds = []addons.PrunedKind{{Group: "apps", Kind: "Deployment"}}
	copied := parse(t, deployment, "  name: dns\n", "  name: copy\n", "#managers", "managedFields: [{manager: kubectl-create}]")[0]
	a := Addon{Addon: next.Addon, Objects: next.Objects, Applied: true, Live: map[ID]Object{copied.ID(): copied}}
	if lost := a.Lost(next, nil); len(lost) != 2 || lost[0].Object.Name != "copy" || !lost[0].WithObject || lost[1].Object.Name != "dns" || lost[1].WithObject {
		t.Errorf("got %+v; want the copy deleted, and the original created again", lost)
	}
	a.Applied, next.Prune.Kinds = false, nil
	if lost := a.Lost(next, nil); len(lost) > 0 {
		t.Errorf("got %+v for an add-on that is not yet applied, and not pruned", lost)
	}
}

func TestAnErrorOfParseQuotesNothing(t *testing.T) {
	for _, manifest := range []string{"data: {key: hunter2", "- hunter2"} {
		if _, err := Parse([]byte(manifest)); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", manifest, err)
		}
	}
}

// lost returns the lost edits of the Deployment, one after the other. Each of the lists has pairs of an old and a new text.
func lost(t *testing.T, inToday, inLive, inNext []string) string {
	t.Helper()
	live := parse(t, strings.NewReplacer(inToday...).Replace(deployment), inLive...)[0]
	a := Addon{Name: "dns", Objects: parse(t, deployment, inToday...), Applied: true, Live: map[ID]Object{live.ID(): live}}

	next := Manifest{Addon: a.Addon}
	next.Prune.Kinds = []addons.PrunedKind{{Group: "apps", Kind: "Deployment"}}
	if inNext != nil {
		next.Objects = parse(t, strings.NewReplacer(inToday...).Replace(deployment), inNext...)
	}

	var edits []string
	for _, e := range a.Lost(next, nil) {
		edits = append(edits, fmt.Sprintf("%s: %v -> %v", e.Path, e.Today, e.Next))
	}
	return strings.Join(edits, "; ")
}

func edited(old, text, manager, fields string) []string {
	return []string{old, text, "#managers", managedFields(manager, fields)}
}

var (
	unchanged = []string{}
	removed   []string
)

func TestKopsTakesOverTheFieldsOfKubectlApply(t *testing.T) {
	live := edited("      containers:", "      nodeName: a\n      containers:", "kubectl-client-side-apply", inPod(`"f:nodeName": {}`))
	if got := lost(t, nil, live, unchanged); got != "nodeName: a -> <nil>" {
		t.Errorf("got %q", got)
	}
}

func TestAnUnknownToolThatScalesIsAPerson(t *testing.T) {
	if got := lost(t, nil, edited("replicas: 2", "replicas: 5", "k9s/scale", `"f:replicas": {}`), unchanged); got != "spec.replicas: 5 -> 2" {
		t.Errorf("got %q", got)
	}
}

func TestACopiedFieldIsADefaultOnlyWithTheValueOfItsSource(t *testing.T) {
	fields := inContainer(`"f:ports": {'k:{"containerPort":53,"protocol":"TCP"}': {"f:hostPort": {}}}`)
	for _, c := range []struct{ hostNetwork, hostPort, want string }{
		{"true", "53", ""},
		{"true", "5353", "containers[dns].ports[53].hostPort: 5353 -> <nil>"},
		{"false", "53", "containers[dns].ports[53].hostPort: 53 -> <nil>"},
	} {
		today := []string{"args: [-a, -b]", "ports: [{containerPort: 53}]", "      containers:", "      hostNetwork: " + c.hostNetwork + "\n      containers:"}
		live := edited("containerPort: 53", "containerPort: 53, hostPort: "+c.hostPort, "kubectl-edit", fields)
		if got := lost(t, today, live, unchanged); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestEditsGoWithARenamedContainer(t *testing.T) {
	renamed := []string{"{name: dns,", "{name: server,"}
	withFlag := edited("-b]", "-b, -c]", "kubectl-patch", inContainer(`"f:args": {}`))
	if got := lost(t, nil, withFlag, renamed); got != "containers[dns].args: [-c] -> []" {
		t.Errorf("got %q", got)
	}
	if got := lost(t, nil, withFlag, append(renamed, "-b]", "-b, -c]")); got != "" {
		t.Errorf("got %q, although the renamed container has the flag", got)
	}
}

func TestStoredChecksumsKnowAnEditOfARenamedContainerByItsWholeValue(t *testing.T) {
	live := parse(t, deployment, edited("-b]", "-b, -c]", "kubectl-edit", inContainer(`"f:args": {}`))...)[0]
	a := Addon{Objects: parse(t, deployment), Applied: true, Live: map[ID]Object{live.ID(): live}}
	edits := a.Lost(Manifest{Objects: parse(t, deployment, "{name: dns,", "{name: server,")}, nil)
	if len(edits) != 1 || fmt.Sprintln(edits[0].Identity()) != "[-a -b -c] <nil>\n" {
		t.Errorf("got %+v", edits)
	}
}

func TestWhatProgramsWriteByThemselvesIsNoEdit(t *testing.T) {
	for key, isEdit := range map[string]bool{
		"kubectl.kubernetes.io/restartedAt": false, "argocd.argoproj.io/tracking-id": false, "scheduler.alpha.kubernetes.io/critical-pod": false,
		"example.com/team": true,
	} {
		fields := `"f:template": {"f:metadata": {"f:annotations": {".": {}, "f:` + key + `": {}}}}`
		live := edited("  template:\n", "  template:\n    metadata: {annotations: {"+key+": a}}\n", "kubectl-client-side-apply", fields)
		if got := lost(t, nil, live, unchanged); (got != "") != isEdit {
			t.Errorf("%s: got %q", key, got)
		}
	}
}

func TestAFieldOfAnOlderManifestIsNoEdit(t *testing.T) {
	const pod = "      containers:"
	next := []string{pod, "      priorityClassName: new\n" + pod}
	for manager, isEdit := range map[string]bool{"before-first-apply": false, "kubectl-patch": true} {
		live := edited(pod, "      priorityClassName: old\n"+pod, manager, inPod(`"f:priorityClassName": {}`))
		if got := lost(t, nil, live, next); (got != "") != isEdit {
			t.Errorf("%s: got %q", manager, got)
		}
	}
}

func TestOfARemovedAddonOnlyWhatTheOperatorWouldMissIsNamed(t *testing.T) {
	args := inContainer(`"f:args": {}`)
	for want, live := range map[string][]string{
		"containers[dns].args: [--watch-ingress=true] -> []": edited("-b]", "-b, --watch-ingress=true]", "kubectl-edit", args),
		"": edited("-b]", "-b, -v=4]", "kubectl-edit", args),
	} {
		if got := lost(t, nil, live, removed); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := lost(t, nil, edited("replicas: 2", "replicas: 5", "kubectl/scale", `"f:replicas": {}`), removed); got != "" {
		t.Errorf("got %q for the replicas", got)
	}
}

func TestTheOutcomeOfADryRunOverridesTheModel(t *testing.T) {
	live := parse(t, deployment, edited("dns:1", "dns:2", "kubectl-set", inContainer(`"f:image": {}`))...)[0]
	a := Addon{Objects: parse(t, deployment), Applied: true, Live: map[ID]Object{live.ID(): live}}
	for what, outcome := range map[string]Outcome{"keeps the edit": {Object: live}, "is a refusal": {Refusal: &Refusal{}}} {
		if edits := a.Lost(Manifest{Objects: a.Objects}, map[ID]Outcome{live.ID(): outcome}); len(edits) > 0 {
			t.Errorf("got %+v, although the outcome %s", edits, what)
		}
	}
}

func TestKubectlApplyHasNotMeantWhatItWasNotGiven(t *testing.T) {
	for given, want := range map[string]string{`{"spec": {}}`: "", `{"spec": {"someDefault": 7}}`: "spec.someDefault: 7 -> <nil>"} {
		live := edited("  replicas: 2", "  replicas: 2\n  someDefault: 7", "kubectl-client-side-apply", `"f:someDefault": {}`)
		live = append(live, "  labels:", "  annotations: {kubectl.kubernetes.io/last-applied-configuration: '"+given+"'}\n  labels:")
		if got := lost(t, nil, live, unchanged); got != want {
			t.Errorf("%s: got %q", given, got)
		}
	}
}
