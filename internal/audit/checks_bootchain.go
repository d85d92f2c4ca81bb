package audit

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/humanize"
	kopscloud "github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	objectMissing   = "MU730"
	addonMismatch   = "MU731"
	addonNotApplied = "MU732"
)

// checkBootObjects reports the groups whose next node would not find an object in the state store.
func checkBootObjects(in Input, r *Report) {
	b := in.Inspection.Boot
	var elsewhere, unread []string
	for _, group := range slices.Sorted(maps.Keys(b.Groups)) {
		if missing := b.missingObjects(group); len(missing) > 0 {
			r.addFinding(objectMissing, group, "%s", describeMissingBootObjects(missing)).Next = in.RestoreObjectsAdvice(group)
		}
		elsewhere = append(elsewhere, b.Groups[group].Elsewhere...)
		if why := b.Groups[group].ReadError; why != "" {
			unread = append(unread, why)
		}
	}
	for _, why := range slices.Compact(unread) {
		r.addUnread("objects that the control plane reads at boot: %s", why)
	}
	if slices.Sort(elsewhere); len(elsewhere) > 0 {
		r.addNotChecked("objects that the control plane reads at boot from outside the state store: %s", humanize.FirstFew(slices.Compact(elsewhere), ", "))
	}
	if b.isPartialCopy() {
		r.addNotChecked("objects that the control plane reads at boot: %s", partialCopy)
	}
}

func describeMissingBootObjects(paths []string) string {
	return "the state store lacks " + strings.Join(paths, ", ") + ", which a new node reads at boot"
}

// RestoreObjectsAdvice says how to get back the objects whose absence breaks [LinkObjects] of a group.
func (in Input) RestoreObjectsAdvice(group string) string {
	missing := in.Inspection.Boot.missingObjects(group)
	if secrets := slices.DeleteFunc(slices.Clone(missing), func(p string) bool { return !isSecret(p) }); len(secrets) > 0 {
		return "restore " + humanize.FirstFew(secrets, ", ") + " from an earlier object version or a backup before any kops update cluster, " +
			"which would replace a missing keyset with a new one"
	}
	return in.regenerateObjectsAdvice(lists.Map(missing, in.taskName))
}

// taskName returns the name that kOps gives a generated object, and its Terraform resource.
func (in Input) taskName(object string) string {
	switch dir, name := path.Split(strings.TrimSuffix(object, ".yaml")); dir {
	case "addons/":
		return in.Spec.Name + "-addons-bootstrap"
	case "manifests/etcd/":
		return "manifests-etcdmanager-" + name
	default:
		return strings.ReplaceAll(dir, "/", "-") + name
	}
}

// regenerateObjectsAdvice says how to write generated objects again. It names no kOps command line: an update with other flags or by another
// release would do more than that, in the middle of a migration.
func (in Input) regenerateObjectsAdvice(taskNames []string) string {
	scheme, _, _ := strings.Cut(in.Manifest.Spec.Cluster.At("configBase").Text(), "://")
	apply := shell.Command("terraform apply")
	for _, name := range taskNames {
		apply = apply.Add("%s", "-target="+kopscloud.TerraformAddress(kopscloud.ObjectType(scheme), name))
	}
	if in.Spec.Terraform {
		return "apply the files that kOps generated last: " + apply.String()
	}
	return "repeat the last kops update cluster, with the same kOps version and flags; or, with Terraform: " + apply.String()
}

// checkAddonManifests reports a bootstrap channel that does not describe the manifests beside it.
func checkAddonManifests(in Input, r *Report) {
	b := in.Inspection.Boot
	if b.AddonsReadError != "" {
		r.addUnread("add-on manifests: %s", b.AddonsReadError)
	}
	if observed, next := in.AddonProblem(); observed != "" {
		f := r.addFinding(addonMismatch, in.Spec.Name, "%s", observed)
		f.Next = next
		if b.isPartialCopy() { // its manifests may have been anonymized
			f.Severity, f.Blocks = Medium, Nothing
		}
	}
}

// AddonProblem describes the add-ons whose manifest is missing or has another hash, and says how to fix them. Both are empty if
// there are none.
func (in Input) AddonProblem() (observed, next string) {
	var lines, tasks []string
	var changed []addons.Addon
	for _, m := range in.Inspection.Boot.addonMismatches() {
		lines = append(lines, m.String())
		tasks = append(tasks, in.Spec.Name+"-addons-"+strings.TrimSuffix(m.Name+"-"+m.ID, "-"))
		if !m.Missing { // a missing manifest is an error, after which nothing is recorded
			changed = append(changed, m.Addon)
		}
	}
	if len(lines) == 0 {
		return "", ""
	}
	observed, next = humanize.FirstFew(lines, "; "), in.regenerateObjectsAdvice(append(tasks, in.taskName("addons/bootstrap-channel.yaml")))
	if len(changed) > 0 {
		observed += "; the control plane would record the add-on as up to date without applying the right manifest"
		next += ". Then have the add-ons applied again: " + in.reapplyCommand(changed).String()
	}
	return observed, next
}

// checkStaleAddons reports add-ons that were recorded as applied during a manifest mismatch that has since been fixed
// in the state store. It compares image tags, since admission webhooks rewrite registries and add digests.
func checkStaleAddons(in Input, r *Report) {
	b := in.Inspection.Boot
	stored, running := imageTag(b.Controller.Stored), imageTag(b.Controller.Running)
	if stored == "" || running == "" || stored == running {
		return
	}
	f := r.addFinding(addonNotApplied, in.Spec.Name, "the cluster has recorded the manifest of kops-controller %s as applied, but its DaemonSet has %s", stored, running)
	f.Next = "have all add-ons applied again, since the others may be as old: " + in.reapplyCommand(b.Addons).String()
}

func imageTag(image string) string {
	name, _, _ := strings.Cut(image, "@")
	_, tag, _ := strings.Cut(path.Base(name), ":")
	return tag
}

// reapplyCommand returns the command that removes the record of some add-ons, after which the control plane applies them as if they were new
// (v1.36.2:channels/pkg/channels/addon.go:128).
func (in Input) reapplyCommand(all []addons.Addon) shell.Line {
	return in.Shell().Kubectl("annotate namespace kube-system %s", lists.Map(all, func(a addons.Addon) string { return a.Annotation() + "-" }))
}
