package floatingip

import (
	"context"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// endpointSliceRoleName names the Role and RoleBinding that let workers watch the API's EndpointSlice, which kubelets
// may not read by default.
const endpointSliceRoleName = "muster-agent"

const (
	sliceRole = `apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: ` + endpointSliceRoleName + `}
rules: [{apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}]
`
	sliceBinding = `apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ` + endpointSliceRoleName + `}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ` + endpointSliceRoleName + `}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:nodes"}]
`
)

// fieldManager is the field manager of the Role and the RoleBinding.
const fieldManager = "muster"

// sliceRequest points a request at the Role or RoleBinding, by resource, that lets nodes read EndpointSlices.
func sliceRequest(r *rest.Request, resource string) *rest.Request {
	return r.AbsPath("/apis/rbac.authorization.k8s.io/v1").Namespace(metav1.NamespaceDefault).Resource(resource).Name(endpointSliceRoleName)
}

// applyEndpointSliceRBAC applies the Role and the RoleBinding that let nodes read the API's EndpointSlice. It fails,
// and changes nothing in an object, if another field manager has set other values.
func (f manager) applyEndpointSliceRBAC(ctx context.Context) error {
	for _, o := range []struct{ resource, manifest string }{{"roles", sliceRole}, {"rolebindings", sliceBinding}} {
		err := sliceRequest(f.env.Kube.CoreV1().RESTClient().Patch(types.ApplyYAMLPatchType), o.resource).
			Param("fieldManager", fieldManager).Body([]byte(o.manifest)).Do(ctx).Error()
		if err != nil {
			return fmt.Errorf("let nodes read the EndpointSlice of the API: apply %s/%s: %w", o.resource, endpointSliceRoleName, err)
		}
	}
	return nil
}

// deleteEndpointSliceRBAC deletes the Role and the RoleBinding, except one that another field manager has changed.
func (f manager) deleteEndpointSliceRBAC(ctx context.Context, logf func(string)) error {
	api := f.env.Kube.CoreV1().RESTClient()
	for _, resource := range []string{"rolebindings", "roles"} {
		var o metav1.PartialObjectMetadata
		data, err := sliceRequest(api.Get(), resource).DoRaw(ctx)
		if err == nil {
			err = json.Unmarshal(data, &o)
		}
		switch {
		case err != nil:
		case len(o.ManagedFields) == 1 && o.ManagedFields[0].Manager == fieldManager:
			err = sliceRequest(api.Delete(), resource).Do(ctx).Error()
		default:
			logf(resource + "/" + endpointSliceRoleName + " is not deleted, because another field manager has changed it")
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete %s/%s: %w", resource, endpointSliceRoleName, err)
		}
	}
	return nil
}
