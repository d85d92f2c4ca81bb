package nextpod

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A namedObject is in the namespace of the pod that names it.
type namedObject struct{ resource, name string }

const (
	configMaps = "configmaps"
	secrets    = "secrets"
	claims     = "persistentvolumeclaims"
)

// ErrClaimIsDeleted ends the refusal of a pod whose claim somebody has deleted. Kubernetes keeps such a claim only while a pod uses it.
var ErrClaimIsDeleted = errors.New("is being deleted, and its data may be lost as soon as no pod uses it")

// find returns an error unless an object exists, and will outlast the pod that uses it now.
func (r *Reader) find(ctx context.Context, namespace string, object namedObject) error {
	request := r.get("/api/v1/namespaces", namespace, object.resource, object.name)

	// A table without the object has none of its values.
	if object.resource != claims {
		request.SetHeader("Accept", "application/json;as=Table;g=meta.k8s.io;v=v1").Param("includeObject", string(metav1.IncludeNone))
		return decode(ctx, request, &struct{}{})
	}

	var claim metav1.PartialObjectMetadata
	if err := decode(ctx, request, &claim); err != nil {
		return err
	}
	if claim.DeletionTimestamp != nil {
		return ErrClaimIsDeleted
	}

	return nil
}

// objectsOf returns the objects without which a pod does not start. A missing pull secret is no such object: the kubelet tries without it.
func objectsOf(p *corev1.Pod) (all []namedObject) {
	eachObject(p, func(resource, name string, optional *bool) {
		object := namedObject{resource, name}
		isOptional := optional != nil && *optional
		if !isOptional && name != "" && !slices.Contains(all, object) {
			all = append(all, object)
		}
	})

	// The Secrets Store CSI driver keeps a Secret only while a pod mounts its volume, which a CronJob does not between its runs.
	for _, v := range p.Spec.Volumes {
		if v.CSI != nil {
			return slices.DeleteFunc(all, func(object namedObject) bool { return object.resource == secrets })
		}
	}

	return all
}

// Uses reports whether a volume or a variable of a pod names an object, even as an optional one.
func Uses(p *corev1.Pod, resource, name string) (uses bool) {
	eachObject(p, func(r, n string, _ *bool) { uses = uses || r == resource && n == name })

	return uses
}

// eachObject visits the objects that a pod's volumes and variables name.
func eachObject(p *corev1.Pod, visit func(resource, name string, optional *bool)) {
	for _, v := range p.Spec.Volumes {
		switch {
		case v.ConfigMap != nil:
			visit(configMaps, v.ConfigMap.Name, v.ConfigMap.Optional)
		case v.Secret != nil:
			visit(secrets, v.Secret.SecretName, v.Secret.Optional)
		case v.PersistentVolumeClaim != nil:
			visit(claims, v.PersistentVolumeClaim.ClaimName, nil)
		case v.Projected != nil:
			for _, source := range v.Projected.Sources {
				if source.ConfigMap != nil {
					visit(configMaps, source.ConfigMap.Name, source.ConfigMap.Optional)
				}
				if source.Secret != nil {
					visit(secrets, source.Secret.Name, source.Secret.Optional)
				}
			}
		}
	}

	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		for _, source := range c.EnvFrom {
			if source.ConfigMapRef != nil {
				visit(configMaps, source.ConfigMapRef.Name, source.ConfigMapRef.Optional)
			}
			if source.SecretRef != nil {
				visit(secrets, source.SecretRef.Name, source.SecretRef.Optional)
			}
		}

		for _, variable := range c.Env {
			source := variable.ValueFrom
			if source != nil && source.ConfigMapKeyRef != nil {
				visit(configMaps, source.ConfigMapKeyRef.Name, source.ConfigMapKeyRef.Optional)
			}
			if source != nil && source.SecretKeyRef != nil {
				visit(secrets, source.SecretKeyRef.Name, source.SecretKeyRef.Optional)
			}
		}
	}
}
