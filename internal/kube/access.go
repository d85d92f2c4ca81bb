package kube

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
)

// maxReviewBytes bounds the response to a review.
const maxReviewBytes = 1 << 16

// Access is a kind of request, as an authorizer sees it. It has either a Resource or a Path.
type Access struct {
	Verb        string `json:"verb"`
	Group       string `json:"group,omitempty"`
	Resource    string `json:"resource,omitempty"`
	Subresource string `json:"subresource,omitempty"`
	// Namespace and Name are empty for all namespaces, and for all objects.
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
	// Path is that of a URL that is no resource, such as /readyz.
	Path string `json:"path,omitempty"`
}

// IsAllowed asks the API server whether the client's credentials allow a kind of request, as kubectl auth can-i does.
func (r Reader) IsAllowed(ctx context.Context, a Access) (bool, error) {
	attributes := "resourceAttributes"
	if a.Path != "" {
		attributes = "nonResourceAttributes"
	}

	var answer struct {
		Status struct {
			Allowed, Denied bool
			EvaluationError string
		}
	}
	review := map[string]any{"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": map[string]any{attributes: a}}
	if err := r.review(ctx, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review, &answer); err != nil {
		return false, err
	}

	if s := answer.Status; !s.Allowed && !s.Denied && s.EvaluationError != "" {
		return false, errors.New(s.EvaluationError)
	}
	return answer.Status.Allowed, nil
}

// User asks the API server for the name of the client's user, as kubectl auth whoami does.
func (r Reader) User(ctx context.Context) (string, error) {
	var answer struct {
		Status struct{ UserInfo struct{ Username string } }
	}
	review := map[string]any{"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
	err := r.review(ctx, "/apis/authentication.k8s.io/v1/selfsubjectreviews", review, &answer)
	return answer.Status.UserInfo.Username, err
}

// review creates a review of the client's own user. It is not stored, and every authenticated user may create one.
func (r Reader) review(ctx context.Context, path string, review, answer any) error {
	data, err := json.Marshal(review)
	if err != nil {
		return err
	}

	request := r.request(http.MethodPost, path, nil).SetHeader("Content-Type", "application/json").Body(data)
	return decode(ctx, request, maxReviewBytes, answer)
}
