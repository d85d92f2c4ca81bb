//go:build linux

package e2e

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// exitRefused is muster's exit code for a refusal.
const exitRefused = 4

// fixBlockersAndMigrate gives a cluster one blocker after the other, fixes each by typing the audit's advice, and migrates.
func fixBlockersAndMigrate(c *cluster) {
	c.must(os.MkdirAll(scratch("path"), 0o755))
	c.must(os.Symlink(kops135, scratch("path", "kops")))
	c.Setenv("PATH", scratch("path")+":"+os.Getenv("PATH"))
	c.plan("none") // the plan of an operator who has not noticed the edits
	for _, blocker := range []struct {
		id   string
		edit object
	}{
		{"MU704", object{"kubernetesVersion": "1.35.0"}},
		{"MU701", object{"addons": []object{{"manifest": "file:///etc/kubernetes/addons/own.yaml"}}}},
	} {
		c.replaceSpecFields(blocker.edit)
		c.wantRefused(blocker.id)
		c.followAdvice(blocker.id)
	}
	migrateToNone(c)
}

// replaceSpecFields edits the cluster's spec with kOps 1.35, and does not apply it.
func (c *cluster) replaceSpecFields(fields object) {
	document := c.documents([]byte(c.output(kops135, "get", "cluster", "--output=yaml")))[0]
	maps.Copy(document["spec"].(object), fields)
	edited, err := yaml.Marshal(document)
	c.must(err)
	c.run(kops135, "replace", "--filename="+c.writeFile("edited.yaml", edited))
}

// wantRefused checks that plan and run refuse with a finding, and write neither to the state store nor to the cloud.
func (c *cluster) wantRefused(id string) {
	before := len(c.aws.OperatorWrites())
	for _, args := range [][]string{
		{"plan", "cluster", "--to", "none", "-o", "refused.yaml"},
		{"reconcile", "cluster", "--plan", "plan.yaml", "--kops", kops136, "--yes"},
	} {
		named := false
		code := c.exitCode(c.command(muster, args...), func(line string) { named = named || strings.Contains(line, id) })
		if code != exitRefused || !named {
			c.Errorf("muster %s: exit code %d, names %s: %t; want a refusal that names it", args[0], code, id, named)
		}
	}
	if writes := c.aws.OperatorWrites()[before:]; len(writes) > 0 {
		c.Errorf("the refusals changed something: %v", writes)
	}
}

// kopsCommand matches a command in a finding's advice.
var kopsCommand = regexp.MustCompile(`kops (edit|update|rolling-update|reconcile) [^;,]*`)

// followAdvice types the commands of a finding into a shell in which kops is the cluster's release. Of several alternatives it
// takes the last: nodes of this cloud have only one version of Kubernetes.
func (c *cluster) followAdvice(id string) {
	type finding struct{ ID, Next string }
	var audit struct{ Findings []finding }
	c.must(json.Unmarshal([]byte(c.output(muster, "audit", "cluster", "--output=json", "--fail-on=none", "--no-probes")), &audit))
	at := slices.IndexFunc(audit.Findings, func(f finding) bool { return f.ID == id })
	if at < 0 {
		c.Fatalf("the audit does not have %s: %v", id, audit.Findings)
	}
	alternatives := strings.Split(audit.Findings[at].Next, "; or ")
	commands := kopsCommand.FindAllString(alternatives[len(alternatives)-1], -1)
	if len(commands) == 0 {
		c.Fatalf("the advice of %s has no command: %s", id, audit.Findings[at].Next)
	}
	for _, command := range commands {
		c.run("sh", "-c", command)
	}
}
