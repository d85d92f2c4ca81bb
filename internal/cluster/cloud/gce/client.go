package gce

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
)

// session is one login to one project.
type session struct {
	config  Config
	project string
	client  *http.Client
}

// perPage is the API's maximum page size.
const perPage = "500"

// get reads the JSON at the URL at into out. With a body it is a POST, as for some of Google's reads. attempt
// describes the call in errors.
func (s *session) get(ctx context.Context, attempt, at string, body, out any) error {
	method, payload := http.MethodGet, io.Reader(http.NoBody)
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("%s: %w", attempt, err)
		}
		method, payload = http.MethodPost, bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, method, at, payload)
	if err != nil {
		return fmt.Errorf("%s: %w: %w", attempt, cloud.ErrUsage, err)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return rest.Classify(attempt, err)
	}
	defer resp.Body.Close()
	return rest.Classify(attempt, json.NewDecoder(resp.Body).Decode(out))
}

// page is one page of a list. Aggregated lists have their items by zone or region and kind.
type page struct {
	Items        json.RawMessage `json:"items"`
	Next         string          `json:"nextPageToken"`
	Unreachables []string        `json:"unreachables"`
}

// list reads all pages of a list of the project. path is relative to the project; kind is the key of the items in an
// aggregated list, empty for others. If a zone or region is unreachable, it returns both what the others have and an error.
func list[T any](ctx context.Context, s *session, attempt, path, kind string) ([]T, error) {
	var all []T
	var partialErr error
	q := url.Values{"maxResults": {perPage}}
	if kind != "" {
		q.Set("returnPartialSuccess", "true") // otherwise one zone's outage may hide all others
	}
	for {
		var p page
		at := s.config.Compute + "/projects/" + url.PathEscape(s.project) + "/" + path + "?" + q.Encode()
		if err := s.get(ctx, attempt, at, nil, &p); err != nil {
			return nil, err
		}
		if len(p.Items) > 0 {
			items, missing, err := decodeItems[T](p.Items, kind)
			if err != nil {
				return nil, rest.Classify(attempt, err)
			}
			all = append(all, items...)
			if len(missing) > 0 && partialErr == nil {
				partialErr = fmt.Errorf("%s: %w: %s", attempt, cloud.ErrTransient, strings.Join(missing, "; "))
			}
		}
		if len(p.Unreachables) > 0 && partialErr == nil {
			partialErr = fmt.Errorf("%s: %w: %s UNREACHABLE", attempt, cloud.ErrTransient, strings.Join(p.Unreachables, ", "))
		}
		if p.Next == "" {
			return all, partialErr
		}
		q.Set("pageToken", p.Next)
	}
}

// decodeItems decodes the items of a page. missing names the locations whose items are not all there, with Google's reason.
func decodeItems[T any](raw json.RawMessage, kind string) (items []T, missing []string, err error) {
	if kind == "" {
		return items, nil, json.Unmarshal(raw, &items)
	}
	var locations map[string]map[string]json.RawMessage
	if err := json.Unmarshal(raw, &locations); err != nil {
		return nil, nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(locations)) {
		var warning struct{ Code, Message string }
		if text := locations[name]["warning"]; len(text) > 0 {
			if err := json.Unmarshal(text, &warning); err != nil {
				return nil, nil, err
			}
		}
		if warning.Code != "" && warning.Code != "NO_RESULTS_ON_PAGE" {
			missing = append(missing, strings.TrimSpace(name+" "+warning.Code+" "+warning.Message))
		}
		if len(locations[name][kind]) == 0 {
			continue
		}
		var here []T
		if err := json.Unmarshal(locations[name][kind], &here); err != nil {
			return nil, nil, err
		}
		items = append(items, here...)
	}
	return items, missing, nil
}

// resolveLink rewrites the link of a resource, which has Google's host, to the configured base URL.
func (s *session) resolveLink(link string) string {
	if _, path, ok := strings.Cut(link, "/projects/"); ok {
		return s.config.Compute + "/projects/" + path
	}
	return link
}

func lastURLSegment(link string) string { return link[strings.LastIndexByte(link, '/')+1:] }
