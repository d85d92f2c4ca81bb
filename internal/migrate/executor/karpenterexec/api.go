package karpenterexec

import (
	"context"
	"encoding/json"
	"fmt"
	"path"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

func (k adapter) get(ctx context.Context, apiPath string, into any) error {
	data, err := sendJSON(ctx, k.env.Kube.CoreV1().RESTClient().Get().AbsPath(apiPath), nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

func (k adapter) patch(ctx context.Context, collection, name string, patch map[string]any) error {
	if _, err := sendJSON(ctx, k.env.Kube.CoreV1().RESTClient().Patch(types.MergePatchType).AbsPath(collection, name), patch); err != nil {
		return fmt.Errorf("patch %s/%s: %w", path.Base(collection), name, err)
	}
	return nil
}

// delete deletes an object. One that does not exist is not an error.
func (k adapter) delete(ctx context.Context, collection, name string) error {
	if _, err := sendJSON(ctx, k.env.Kube.CoreV1().RESTClient().Delete().AbsPath(collection, name), nil); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s/%s: %w", path.Base(collection), name, err)
	}
	return nil
}

// createClaim creates a NodeClaim. One that exists is not an error.
func (k adapter) createClaim(ctx context.Context, c karpenter.NewClaim) error {
	request := k.env.Kube.CoreV1().RESTClient().Post().AbsPath(karpenter.NodeClaimsPath).SetHeader("Content-Type", "application/json")
	if _, err := sendJSON(ctx, request, c); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("create NodeClaim %s: %w", c.Metadata.Name, err)
	}
	return nil
}

// sendJSON makes a request in JSON. body may be nil.
func sendJSON(ctx context.Context, r *rest.Request, body any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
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
