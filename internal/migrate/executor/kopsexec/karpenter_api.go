package kopsexec

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
)

// karpenterGroup is an instance group that Karpenter manages, with its objects in the cluster.
type karpenterGroup struct {
	cloud.Group
	karpenter.Objects
	script string // the nodeup script in the state store
}

func (w snapshot) hasKarpenterGroup() bool {
	return slices.ContainsFunc(w.Cloud.Groups, func(g cloud.Group) bool { return g.Karpenter })
}

// karpenterGroups completes an observation with Karpenter's objects.
func (e *Executor) karpenterGroups(ctx context.Context, w snapshot) (groups []karpenterGroup, err error) {
	if e.Kube == nil {
		return nil, errNoKube
	}
	objects, err := karpenter.ReadWithClaims(ctx, e.getKubeObject)
	if err != nil {
		return nil, err
	}
	for _, g := range w.Cloud.Groups {
		if !g.Karpenter {
			continue
		}
		script, err := w.NodeupScript(g.Name)
		if err != nil {
			return nil, err
		}
		groups = append(groups, karpenterGroup{g, objects.Of(g.Name), script})
	}
	return groups, nil
}

// eachKarpenterGroup observes the cluster, and calls change for each group. It starts over while change fails, such as for an
// object that Karpenter has changed meanwhile.
func (e *Executor) eachKarpenterGroup(ctx context.Context, what string, change func(context.Context, karpenterGroup) error) error {
	if e.Kube == nil {
		return errNoKube
	}
	ctx, cancel := context.WithTimeout(ctx, karpenterTimeout)
	defer cancel()
	return e.pollUntilDone(ctx, what, func(ctx context.Context) (string, error) {
		w, err := e.observe(ctx)
		if err != nil {
			return "", err
		}
		groups, err := e.karpenterGroups(ctx, w)
		for _, g := range groups {
			if err := change(ctx, g); err != nil {
				return "", err
			}
		}
		return "", err
	})
}

func (e *Executor) getKubeObject(ctx context.Context, apiPath string, into any) error {
	data, err := sendJSON(ctx, e.Kube.CoreV1().RESTClient().Get().AbsPath(apiPath), nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

func (e *Executor) patchKubeObject(ctx context.Context, collection, name string, patch map[string]any) error {
	if _, err := sendJSON(ctx, e.Kube.CoreV1().RESTClient().Patch(types.MergePatchType).AbsPath(collection, name), patch); err != nil {
		return fmt.Errorf("patch %s/%s: %w", path.Base(collection), name, err)
	}
	return nil
}

// deleteKubeObject deletes an object. One that does not exist is not an error.
func (e *Executor) deleteKubeObject(ctx context.Context, collection, name string) error {
	if _, err := sendJSON(ctx, e.Kube.CoreV1().RESTClient().Delete().AbsPath(collection, name), nil); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s/%s: %w", path.Base(collection), name, err)
	}
	return nil
}

// createClaim creates a NodeClaim. One that exists is not an error.
func (e *Executor) createClaim(ctx context.Context, c karpenter.NewClaim) error {
	request := e.Kube.CoreV1().RESTClient().Post().AbsPath(karpenter.NodeClaimsPath).SetHeader("Content-Type", "application/json")
	if _, err := sendJSON(ctx, request, c); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("create NodeClaim %s: %w", c.Metadata.Name, err)
	}
	return nil
}

// sendJSON makes a request in JSON. body may be nil.
func sendJSON(ctx context.Context, r *rest.Request, body any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		r = r.Body(data)
	}
	result := r.SetHeader("Accept", "application/json").Do(ctx)
	data, _ := result.Raw() // Error has the same failure, with the server's message
	return data, result.Error()
}
