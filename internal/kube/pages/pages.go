// Package pages lists a collection of the Kubernetes API a page at a time. It links none of Kubernetes's libraries.
package pages

import (
	"context"
	"net/url"
)

// maxBytes bounds one page.
const maxBytes = 64 << 20

// A Getter decodes the JSON at a path of the API server into answer, and reads at most limit bytes.
type Getter interface {
	Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error
}

// Each visits the objects of a collection. query must limit the size of a page, and is changed.
func Each[T any](ctx context.Context, api Getter, collection string, query url.Values, visit func(T)) error {
	for {
		var page struct {
			Metadata struct{ Continue string }
			Items    []T
		}
		if err := api.Get(ctx, collection, query, maxBytes, &page); err != nil {
			return err
		}

		for _, item := range page.Items {
			visit(item)
		}
		if page.Metadata.Continue == "" {
			return nil
		}
		query.Set("continue", page.Metadata.Continue)
	}
}
