package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// maxReviewBytes bounds the response to an access review.
const maxReviewBytes = 1 << 16

// Access is a kind of request for a resource of the core API group, in all namespaces.
type Access struct {
	Verb        string `json:"verb"`
	Resource    string `json:"resource"`
	Subresource string `json:"subresource,omitempty"`
}

// IsAllowed asks the API server whether the client's credentials allow a kind of request, as kubectl auth can-i does. The
// SelfSubjectAccessReview is not stored, and every authenticated user may create one. There is no deadline but ctx's.
func (c *Client) IsAllowed(ctx context.Context, a Access) (bool, error) {
	review, err := json.Marshal(map[string]any{
		"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": map[string]any{"resourceAttributes": a},
	})
	if err != nil {
		return false, err
	}
	at := c.Base.JoinPath("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews")
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, at.String(), bytes.NewReader(review))
	if err != nil {
		return false, err
	}
	req.Header.Set("Content-Type", "application/json")
	body, err := send(c.http, req, maxReviewBytes, http.StatusCreated)
	if err != nil {
		return false, err
	}
	var answer struct {
		Status struct {
			Allowed, Denied bool
			EvaluationError string
		}
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return false, fmt.Errorf("decode the API server's response: %w", err)
	}
	if s := answer.Status; !s.Allowed && !s.Denied && s.EvaluationError != "" {
		return false, errors.New(s.EvaluationError)
	}
	return answer.Status.Allowed, nil
}
