// Package dnscontroller keeps kOps's dns-controller running after kOps has removed it from its add-ons, and later
// releases or deletes it.
//
// With DNS mode None, kOps 1.36 deletes dns-controller only by pruning the objects that have both the add-on's name
// label and app.kubernetes.io/managed-by=kops (v1.36.2:upup/pkg/fi/cloudup/bootstrapchannelbuilder/pruning.go). An
// object without the second label stays. Removing it does not change the pod template, so the pod is not restarted.
//
// Every function is idempotent, and all state is in the objects themselves.
package dnscontroller

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	// Annotation marks the objects from which Muster has removed kOps's label.
	Annotation = "muster.dev/kept"

	managedBy = "app.kubernetes.io/managed-by"

	// keepPatch is the merge patch of [Keep].
	keepPatch = `{"metadata":{"labels":{"` + managedBy + `":null},"annotations":{"` + Annotation + `":"true"}}}`

	fieldManager = "muster"

	// appliedVersion is the annotation of the kube-system namespace in which kOps records the manifest that it last applied. It skips
	// an add-on whose manifest has that hash (v1.35.1:channels/pkg/channels/channel_version.go).
	appliedVersion = "addons.k8s.io/dns-controller.addons.k8s.io"

	// requestTimeout bounds one request.
	requestTimeout = 10 * time.Second
)

// object is one of the add-on's objects.
type object struct {
	name string // as kubectl takes it
	path string
}

// objects are those of the add-on, the Deployment first.
var objects = []object{
	{"deployment/dns-controller", "/apis/apps/v1/namespaces/kube-system/deployments/dns-controller"},
	{"serviceaccount/dns-controller", "/api/v1/namespaces/kube-system/serviceaccounts/dns-controller"},
	{"clusterrole/kops:dns-controller", "/apis/rbac.authorization.k8s.io/v1/clusterroles/kops:dns-controller"},
	{"clusterrolebinding/kops:dns-controller", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/kops:dns-controller"},
}

// Objects returns the add-on's objects as kubectl names them, such as deployment/dns-controller.
func Objects() (names []string) {
	return lists.Map(objects, func(o object) string { return o.name })
}

// Status is the state of the add-on's objects. Its lists have their names.
type Status struct {
	Missing   []string // those that do not exist
	Prunable  []string // those that have kOps's label
	Annotated []string // those that have [Annotation]
	Available bool     // the Deployment has an available pod
}

// IsProtected reports whether all objects exist and are exempt from pruning by [Keep].
func (s Status) IsProtected() bool { return len(s.Annotated) == len(objects) && len(s.Prunable) == 0 }

// HasAnnotation reports whether any object still has the [Annotation] that [Keep] sets.
func (s Status) HasAnnotation() bool { return len(s.Annotated) > 0 }

// WhyUnprotected explains why dns-controller is not protected from pruning.
func (s Status) WhyUnprotected() string {
	switch {
	case len(s.Missing) > 0:
		return "missing: " + strings.Join(s.Missing, ", ")
	case len(s.Prunable) > 0:
		return "kOps would prune " + strings.Join(s.Prunable, ", ")
	}
	return "the annotation " + Annotation + " was removed"
}

// KeepCommands returns the commands that do what [Keep] does.
func KeepCommands(t shell.Target) shell.Line {
	return shell.Chain(t.Kubectl("-n kube-system label %s %s-", Objects(), managedBy), t.Kubectl("-n kube-system annotate --overwrite %s %s=true", Objects(), Annotation))
}

// Observe reads whether dns-controller is available, and which of its objects are missing, prunable or protected.
func Observe(ctx context.Context, c typed.Client) (s Status, err error) {
	for _, o := range objects {
		got, err := getObject(ctx, c, o)
		if apierrors.IsNotFound(err) {
			s.Missing = append(s.Missing, o.name)
			continue
		}
		if err != nil {
			return Status{}, fmt.Errorf("get %s: %w", o.name, err)
		}
		if got.Labels[managedBy] == "kops" {
			s.Prunable = append(s.Prunable, o.name)
		}
		if got.hasKeptAnnotation() {
			s.Annotated = append(s.Annotated, o.name)
		}
		s.Available = s.Available || got.Status.AvailableReplicas > 0
	}
	return s, nil
}

// Keep exempts dns-controller's objects from kOps's pruning: it removes their managed-by label, and annotates them.
func Keep(ctx context.Context, c typed.Client, log func(string)) error {
	for _, o := range objects {
		if err := mergePatch(ctx, c, o.path, keepPatch); err != nil {
			return fmt.Errorf("remove the label %s from %s: %w", managedBy, o.name, err)
		}
		log(fmt.Sprintf("%s: removed the label %s", o.name, managedBy))
	}
	return nil
}

// Release undoes [Keep]. If an object is missing, it has kOps apply the add-on again.
func Release(ctx context.Context, c typed.Client, log func(string)) error {
	status, err := Observe(ctx, c)
	if err == nil && len(status.Missing) > 0 {
		err = removeAppliedAddonVersionAnnotation(ctx, c)
	}
	if err != nil {
		return err
	}
	patch := fmt.Sprintf(`{"metadata":{"labels":{%q:"kops"},"annotations":{%q:null}}}`, managedBy, Annotation)
	return forEachAnnotated(ctx, c, func(o object) error {
		log(fmt.Sprintf("%s: restoring the label %s=kops", o.name, managedBy))
		return mergePatch(ctx, c, o.path, patch)
	})
}

// Delete deletes the objects that [Keep] protected. A later rollback relies on kOps to create them again, which it
// would not do if it had never applied the empty manifest. So kOps's record of the last applied manifest is removed
// first.
func Delete(ctx context.Context, c typed.Client, log func(string)) error {
	if err := removeAppliedAddonVersionAnnotation(ctx, c); err != nil {
		return err
	}
	return forEachAnnotated(ctx, c, func(o object) error {
		log("deleting " + o.name)
		_, err := sendRequest(ctx, c.CoreV1().RESTClient().Delete(), o.path)
		return err
	})
}

// Restart replaces the pod, which then rewrites its gossip records. found is false if there is no Deployment.
func Restart(ctx context.Context, c typed.Client) (found bool, err error) {
	patch := fmt.Sprintf(`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`, time.Now().UTC().Format(time.RFC3339))
	err = mergePatch(ctx, c, objects[0].path, patch)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	return true, err
}

func removeAppliedAddonVersionAnnotation(ctx context.Context, c typed.Client) error {
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:null}}}`, appliedVersion)
	if err := mergePatch(ctx, c, "/api/v1/namespaces/kube-system", patch); err != nil {
		return fmt.Errorf("remove the annotation %s from namespace kube-system: %w", appliedVersion, err)
	}
	return nil
}

// forEachAnnotated calls change for each object that exists and has [Annotation].
func forEachAnnotated(ctx context.Context, c typed.Client, change func(object) error) error {
	for _, o := range objects {
		got, err := getObject(ctx, c, o)
		if err == nil && got.hasKeptAnnotation() {
			err = change(o)
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("%s: %w", o.name, err)
		}
	}
	return nil
}

// partialObject has the fields of an object that this package reads. Only the Deployment has a status.
type partialObject struct {
	metav1.ObjectMeta `json:"metadata"`
	Status            appsv1.DeploymentStatus `json:"status"`
}

func (o partialObject) hasKeptAnnotation() bool { return o.Annotations[Annotation] != "" }

func getObject(ctx context.Context, c typed.Client, o object) (got partialObject, err error) {
	data, err := sendRequest(ctx, c.CoreV1().RESTClient().Get(), o.path)
	if err == nil {
		err = json.Unmarshal(data, &got)
	}
	return got, err
}

func mergePatch(ctx context.Context, c typed.Client, path, patch string) error {
	_, err := sendRequest(ctx, c.CoreV1().RESTClient().Patch(types.MergePatchType).Param("fieldManager", fieldManager).Body([]byte(patch)), path)
	return err
}

// sendRequest returns the raw JSON response, since the client has no types for most of these kinds.
func sendRequest(ctx context.Context, r *rest.Request, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result := r.AbsPath(path).SetHeader("Accept", "application/json").Do(ctx)
	if err := result.Error(); err != nil {
		return nil, err
	}
	return result.Raw()
}
