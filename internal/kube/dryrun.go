package kube

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// A DryRun asks what a patch would make of an object. The API server authorizes, admits and validates it, and stores nothing.
//
// It has no field for the request's parameters, so no value of it stands for a patch that takes effect.
type DryRun struct {
	path, contentType, manager string
	body                       any
}

const applyPatch = "application/apply-patch+yaml"

// DryRunOfApply returns the dry run of a server-side apply, with force, of the object at a path.
func DryRunOfApply(path, manager string, object any) DryRun {
	return DryRun{path: path, contentType: applyPatch, manager: manager, body: object}
}

// DryRunOfJSONPatch returns the dry run of a JSON patch of the object at a path.
func DryRunOfJSONPatch(path, manager string, operations any) DryRun {
	return DryRun{path: path, contentType: "application/json-patch+json", manager: manager, body: operations}
}

// DryRunOfMergePatch returns the dry run of a JSON merge patch of the object at a path.
func DryRunOfMergePatch(path, manager string, patch any) DryRun {
	return DryRun{path: path, contentType: "application/merge-patch+json", manager: manager, body: patch}
}

// Try sends a dry run once, and decodes the resulting object into answer.
func (r Reader) Try(ctx context.Context, d DryRun, limit int64, answer any) error {
	body, err := json.Marshal(d.body)
	if err != nil {
		return err
	}

	query := url.Values{"dryRun": {"All"}, "fieldManager": {d.manager}}
	if d.contentType == applyPatch {
		query.Set("force", "true")
	}

	request := r.request(http.MethodPatch, d.path, query).SetHeader("Content-Type", d.contentType).Body(body).MaxRetries(0)
	return decode(ctx, request, limit, answer)
}
