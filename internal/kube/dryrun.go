package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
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

// Send sends the dry run to the server at base, and decodes the resulting object into answer. A response that does not report success is
// a *StatusError. There is no deadline but ctx's.
func (d DryRun) Send(ctx context.Context, client *http.Client, base *url.URL, limit int64, answer any) error {
	body, err := json.Marshal(d.body)
	if err != nil {
		return err
	}

	query := url.Values{"dryRun": {"All"}, "fieldManager": {d.manager}}
	if d.contentType == applyPatch {
		query.Set("force", "true")
	}
	at := base.JoinPath(d.path)
	at.RawQuery = query.Encode()

	req, err := http.NewRequestWithContext(ctx, http.MethodPatch, at.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", d.contentType)

	// A redirect has parameters of its own, which may lack dryRun.
	direct := *client
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := send(&direct, req, limit, http.StatusOK, http.StatusCreated)
	if err != nil {
		return err
	}

	if err := json.Unmarshal(response, answer); err != nil {
		return fmt.Errorf("decode the API server's response: %w", err)
	}
	return nil
}

// Try is [DryRun.Send] to the client's API server.
func (c *Client) Try(ctx context.Context, d DryRun, limit int64, answer any) error {
	return d.Send(ctx, c.http, c.Base, limit, answer)
}
