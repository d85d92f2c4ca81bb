package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/kube/typed"
)

// requestTimeout bounds one request to the API.
const requestTimeout = 30 * time.Second

// ownerState is what an owner says of its pods.
type ownerState struct {
	uid        types.UID
	generation int64
	// wanted is how many pods it wants. It is valid if hasReplicas is true: a custom resource need not say.
	wanted      int
	hasReplicas bool
	// refusal is why it cannot create a pod; empty if it does not say.
	refusal string
}

// ownerObject has the fields of the built-in owners, which custom resources often imitate.
type ownerObject struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		Replicas                 *int
		Parallelism, Completions *int
		Suspend                  bool
	}
	Status struct {
		Succeeded, DesiredNumberScheduled int
		Conditions                        []ownerCondition
	}
}

type ownerCondition struct{ Type, Status, Reason, Message string }

// An ownerReader reads the owners of pods, of any kind. It is not safe for concurrent use.
type ownerReader struct {
	client typed.Client
	// resources has the API server's discovery, by API version.
	resources map[string][]metav1.APIResource
}

// builtInResources spares the discovery of the usual owners.
var builtInResources = map[string]string{
	"apps/v1 DaemonSet": "daemonsets", "apps/v1 Deployment": "deployments", "apps/v1 ReplicaSet": "replicasets",
	"apps/v1 StatefulSet": "statefulsets", "batch/v1 Job": "jobs", "v1 ReplicationController": "replicationcontrollers",
}

func (r Ref) isBuiltIn() bool { return builtInResources[r.APIVersion+" "+r.Kind] != "" }

// read returns the state of an owner. One that does not exist, or is being deleted, wants no pods.
func (r *ownerReader) read(ctx context.Context, owner Ref) (ownerState, error) {
	object, hasScale, err := r.locate(ctx, owner)
	var o ownerObject
	if err == nil {
		err = r.get(ctx, object, &o)
	}
	switch {
	case apierrors.IsNotFound(err), errors.Is(err, errUnknownKind), err == nil && o.Metadata.DeletionTimestamp != nil:
		return ownerState{hasReplicas: true}, nil
	case err != nil:
		return ownerState{}, fmt.Errorf("read %s: %w", owner, err)
	}

	state := ownerState{uid: o.Metadata.UID, generation: o.Metadata.Generation, hasReplicas: true}
	if c, fails := o.condition("ReplicaFailure"); fails {
		state.refusal = quote(c.Reason, c.Message)
	}

	switch {
	case owner.APIVersion == "batch/v1":
		state.wanted = o.wantedByJob()
	case owner.isDaemonSet():
		state.wanted = max(o.Status.DesiredNumberScheduled, 1) // it has not been scaled down if no node suits it any more
	case o.Spec.Replicas != nil:
		state.wanted = *o.Spec.Replicas
	case hasScale:
		var scale struct{ Spec struct{ Replicas int } }
		if err := r.get(ctx, object+"/scale", &scale); err != nil {
			return ownerState{}, fmt.Errorf("read the scale of %s: %w", owner, err)
		}
		state.wanted = scale.Spec.Replicas
	default:
		state.hasReplicas = false
	}
	return state, nil
}

// condition returns a condition of the object if its status is True.
func (o ownerObject) condition(name string) (ownerCondition, bool) {
	for _, c := range o.Status.Conditions {
		if c.Type == name && c.Status == string(metav1.ConditionTrue) {
			return c, true
		}
	}
	return ownerCondition{}, false
}

// wantedByJob returns how many more pods a Job would create, with those that it has (Kubernetes documentation, "Jobs", "Parallel
// execution for Jobs").
func (o ownerObject) wantedByJob() int {
	for _, end := range []string{"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"} {
		if _, hasEnded := o.condition(end); hasEnded {
			return 0
		}
	}

	parallelism := 1
	if o.Spec.Parallelism != nil {
		parallelism = *o.Spec.Parallelism
	}
	switch {
	case o.Spec.Suspend:
		return 0
	case o.Spec.Completions != nil:
		return min(parallelism, *o.Spec.Completions-o.Status.Succeeded)
	case o.Status.Succeeded > 0:
		return 0
	}
	return parallelism
}

// errUnknownKind reports that the API server has no resource for the kind of an owner.
var errUnknownKind = errors.New("the API server does not know that kind")

// locate returns the path of an owner, and whether it has the subresource scale.
func (r *ownerReader) locate(ctx context.Context, owner Ref) (object string, hasScale bool, _ error) {
	group := "/apis/" + owner.APIVersion
	if !strings.Contains(owner.APIVersion, "/") {
		group = "/api/" + owner.APIVersion
	}
	if resource := builtInResources[owner.APIVersion+" "+owner.Kind]; resource != "" {
		return path.Join(group, "namespaces", owner.Namespace, resource, owner.Name), false, nil
	}

	resources, known := r.resources[owner.APIVersion]
	if !known {
		var list metav1.APIResourceList
		if err := r.get(ctx, group, &list); err != nil {
			return "", false, err
		}
		if r.resources == nil {
			r.resources = map[string][]metav1.APIResource{}
		}
		resources = list.APIResources
		r.resources[owner.APIVersion] = resources
	}

	for _, resource := range resources {
		if resource.Kind != owner.Kind || strings.Contains(resource.Name, "/") {
			continue
		}
		hasScale = slices.ContainsFunc(resources, func(sub metav1.APIResource) bool { return sub.Name == resource.Name+"/scale" })
		if resource.Namespaced {
			group = path.Join(group, "namespaces", owner.Namespace)
		}
		return path.Join(group, resource.Name, owner.Name), hasScale, nil
	}
	return "", false, errUnknownKind
}

// get decodes an object. A field of another type than expected is left out, since a custom resource may use any name for anything.
func (r *ownerReader) get(ctx context.Context, object string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result := r.client.CoreV1().RESTClient().Get().AbsPath(object).SetHeader("Accept", "application/json").Do(ctx)
	if err := result.Error(); err != nil {
		return err
	}

	data, _ := result.Raw() // whose error is the one above
	err := json.Unmarshal(data, into)
	if _, otherType := errors.AsType[*json.UnmarshalTypeError](err); otherType {
		return nil
	}
	return err
}

// latestEvent returns the latest event about an object; zero if it has none.
func latestEvent(ctx context.Context, client typed.Client, namespace string, uid types.UID) (latest corev1.Event, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := client.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(uid)})
	if err != nil {
		return latest, fmt.Errorf("list the events of namespace %s: %w", namespace, err)
	}

	for _, e := range list.Items {
		// Within one second, a warning is the outcome of the other events.
		isLater := LastSeen(e).After(LastSeen(latest))
		if isLater || LastSeen(e).Equal(LastSeen(latest)) && e.Type == corev1.EventTypeWarning {
			latest = e
		}
	}
	return latest, nil
}

// LastSeen returns when an event last happened. Each of the two event APIs has its own fields for that.
func LastSeen(e corev1.Event) time.Time {
	switch {
	case e.Series != nil:
		return e.Series.LastObservedTime.Time
	case !e.LastTimestamp.IsZero():
		return e.LastTimestamp.Time
	}
	return e.EventTime.Time
}
