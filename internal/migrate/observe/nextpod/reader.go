package nextpod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// requestTimeout bounds one request to the API.
const requestTimeout = 30 * time.Second

// A Reader asks one API server. It is safe for concurrent use.
type Reader struct {
	api rest.Interface
	// discovered has the []metav1.APIResource of each API version of a custom resource.
	discovered sync.Map
	// cannotImpersonate is true once the user has been denied a request in a controller's name.
	cannotImpersonate atomic.Bool
}

// NewReader returns a reader. It makes no request.
func NewReader(client typed.Client) *Reader { return &Reader{api: client.CoreV1().RESTClient()} }

// IsDenied reports whether an error says that the user lacks a permission. Admission refuses a pod with the same status code, so only
// the authorizer's wording tells them apart (k8s.io/apiserver, pkg/endpoints/handlers/responsewriters/errors.go).
func IsDenied(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), `User "`) && strings.Contains(err.Error(), `" cannot `)
}

// builtInResources spares the discovery of the usual owners.
var builtInResources = map[string]string{
	"apps/v1 DaemonSet": "daemonsets", "apps/v1 Deployment": "deployments", "apps/v1 ReplicaSet": "replicasets",
	"apps/v1 StatefulSet": "statefulsets", "batch/v1 CronJob": "cronjobs", "batch/v1 Job": "jobs",
	"v1 ReplicationController": "replicationcontrollers",
}

// errUnknownKind reports that the API server has no resource for the kind of an owner, in the version that its pod names.
var errUnknownKind = errors.New("the API server does not know that kind")

// locate returns the path of an owner, and whether it is a custom resource that has the subresource scale.
func (r *Reader) locate(ctx context.Context, owner health.Ref) (object string, hasScale bool, _ error) {
	group := "/apis/" + owner.APIVersion
	if !strings.Contains(owner.APIVersion, "/") {
		group = "/api/" + owner.APIVersion
	}
	if resource := builtInResources[owner.APIVersion+" "+owner.Kind]; resource != "" {
		return path.Join(group, "namespaces", owner.Namespace, resource, owner.Name), false, nil
	}

	resources, err := r.discover(ctx, group)
	if err != nil && !apierrors.IsNotFound(err) {
		return "", false, err
	}

	names := map[string]bool{}
	for _, resource := range resources {
		names[resource.Name] = true
	}
	for _, resource := range resources {
		if resource.Kind != owner.Kind || strings.Contains(resource.Name, "/") {
			continue
		}
		if resource.Namespaced {
			group = path.Join(group, "namespaces", owner.Namespace)
		}
		return path.Join(group, resource.Name, owner.Name), names[resource.Name+"/scale"], nil
	}

	return "", false, errUnknownKind
}

func (r *Reader) discover(ctx context.Context, group string) ([]metav1.APIResource, error) {
	if known, ok := r.discovered.Load(group); ok {
		return known.([]metav1.APIResource), nil
	}

	var list metav1.APIResourceList
	if err := decode(ctx, r.get(group), &list); err != nil {
		return nil, err
	}
	r.discovered.Store(group, list.APIResources)

	return list.APIResources, nil
}

func (r *Reader) get(segments ...string) *rest.Request {
	return r.api.Get().AbsPath(segments...).SetHeader("Accept", "application/json")
}

// decode sends a request, and decodes its answer. A field of another type than expected is left out, since a custom resource may use any
// name for anything.
func decode(ctx context.Context, request *rest.Request, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	result := request.Do(ctx)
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

// pageGetter is a [pages.Getter] whose requests are those of [decode].
type pageGetter struct{ *Reader }

func (g pageGetter) Get(ctx context.Context, collection string, query url.Values, _ int64, page any) error {
	request := g.get(collection)
	for name := range query {
		request.Param(name, query.Get(name))
	}

	return decode(ctx, request, page)
}

// list returns all objects at a path.
func list[T any](ctx context.Context, r *Reader, segments ...string) (all []T, _ error) {
	collection := path.Join(segments...)
	if err := pages.Each(ctx, pageGetter{r}, collection, metav1.ListOptions{}, func(item T) { all = append(all, item) }); err != nil {
		return nil, fmt.Errorf("list %s: %w", path.Base(collection), err)
	}

	return all, nil
}
