package labexec

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

// addCanaries replaces one worker in each group that has no worker from its target template yet.
func (l *actionBuilder) addCanaries() {
	for _, group := range l.workerGroupNames() {
		old := l.outdatedWorkers(group)
		if len(old) > 0 && !slices.ContainsFunc(l.workers(), func(n labctl.NodeStatus) bool {
			return n.Group == group && n.LaunchedWith == l.targetTemplate(group) && !l.isReplacement(n.Name, old)
		}) {
			l.addReplacement(old[0], true)
		}
	}
}

// isReplacement reports whether a worker replaces one that has not left yet.
func (l *actionBuilder) isReplacement(name string, old []labctl.NodeStatus) bool {
	return slices.ContainsFunc(old, func(n labctl.NodeStatus) bool { return l.replacementName(n) == name })
}

func (l *actionBuilder) addOutdatedWorkerReplacements() {
	for _, group := range l.workerGroupNames() {
		for _, n := range l.outdatedWorkers(group) {
			l.addReplacement(n, false)
		}
	}
}

func (l *actionBuilder) workerGroupNames() []string {
	return slices.Sorted(maps.Keys(l.declared.Templates))
}

// targetTemplate returns the template that a group's workers are to have. On a rollback it is
// the saved one, even before that is restored.
func (l *actionBuilder) targetTemplate(group string) lab.Template {
	if before := l.declared.Before; l.rollback && before != nil {
		return before.Templates[group]
	}
	return l.declared.Templates[group]
}

// templateDescriptions describes, by template, how a worker finds the API.
var templateDescriptions = map[lab.Template]string{
	lab.TemplateGossip:     "uses gossip",
	lab.TemplateUnresolved: "has no API address, so it cannot join",
	lab.TemplateHybrid:     "uses the load balancer",
	lab.TemplateNone:       "uses the load balancer",
	lab.TemplateList:       "uses the control plane's addresses",
}

// outdatedWorkers returns the workers of an instance group that were not launched from its target launch template.
func (l *actionBuilder) outdatedWorkers(group string) []labctl.NodeStatus {
	return slices.DeleteFunc(l.workers(), func(n labctl.NodeStatus) bool {
		return n.Group != group || n.LaunchedWith == l.targetTemplate(group)
	})
}

// addReplacement adds the join of a new machine and then the removal of an old one.
func (l *actionBuilder) addReplacement(old labctl.NodeStatus, canary bool) {
	name := l.replacementName(old)
	if !l.hasBooted(name) {
		l.add(reconcile.Action{
			ID: "join " + name, What: fmt.Sprintf("launch a replacement for %s that %s", old.Name, templateDescriptions[l.targetTemplate(old.Group)]),
			Group: old.Group, Node: name, Canary: canary,
			Do: l.operationFunc(labctl.AddWorker, old.Group, name), Abort: l.removeUnjoined(name),
		})
	}
	l.add(reconcile.Action{
		ID: "leave " + old.Name, What: "shut it down and remove it", Group: old.Group, Node: old.Name, Canary: canary, Replaces: 1,
		Do: l.operationFunc(labctl.RemoveWorker, "", old.Name),
	})
}

// hasBooted reports whether a worker exists and has completed its boot. Whether it
// joined is for its gates to say; see [Executor.Verify].
func (v view) hasBooted(name string) bool {
	return slices.ContainsFunc(v.Nodes, func(n labctl.NodeStatus) bool {
		return n.Name == name && runsComponent(n, lab.Kubelet)
	})
}

// removeUnjoined returns the Abort of a machine that did not join: it returns the ends
// of its logs as evidence and removes it.
func (l *actionBuilder) removeUnjoined(name string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		tail, err := l.lab.Tail(ctx, name)
		if err != nil {
			tail = "its logs could not be read: " + err.Error()
		}
		return tail, l.lab.Operate(ctx, labctl.RemoveWorker, "", name)
	}
}

// generationSuffix matches the names of machines that replaced others.
var generationSuffix = regexp.MustCompile(`-g[0-9]+$`)

// replacementName returns the name of the machine that replaces a worker. It is derived from
// the worker's name, so that a run resumed after a crash finds it. Groups may be called like that, too: gpu-g4, gpu-g5.
func (l *actionBuilder) replacementName(n labctl.NodeStatus) string {
	place := OriginalWorker(n.Group, n.Name)
	generation, _ := strconv.Atoi(strings.TrimPrefix(n.Name, place+"-g")) // the first has no number
	for g := max(generation, 1) + 1; ; g++ {
		if name := fmt.Sprintf("%s-g%d", place, g); l.declared.Templates[name] == "" {
			return name
		}
	}
}

// OriginalWorker returns the name of the first worker in the chain of replacements that name belongs to.
func OriginalWorker(group, name string) string {
	if name == group {
		return name
	}
	return generationSuffix.ReplaceAllString(name, "")
}
