// Package pages lists a collection of the Kubernetes API a page at a time, with client-go's pager. A list whose token has expired fails,
// since a list without pages has no bound.
package pages

import (
	"context"
	"net/url"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/conversion/queryparams"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/pager"
)

const (
	// size is how many objects a page has unless the options have a limit, as in kubectl.
	size = 500
	// maxBytes bounds one page of JSON.
	maxBytes = 64 << 20
)

// A Getter decodes the JSON at a path of the API server into answer, and reads at most limit bytes.
type Getter interface {
	Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error
}

// Each visits the objects of a collection. T needs only the fields that the caller uses.
func Each[T any](ctx context.Context, api Getter, collection string, options metav1.ListOptions, visit func(T)) error {
	// The pager takes only Kubernetes's types as items, so it gets each page without them.
	visitPage := func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		query, err := queryparams.Convert(&options)
		if err != nil {
			return nil, err
		}

		var page struct {
			Metadata metav1.ListMeta
			Items    []T
		}
		if err := api.Get(ctx, collection, query, maxBytes, &page); err != nil {
			return nil, err
		}

		for _, item := range page.Items {
			visit(item)
		}
		return &metav1.List{ListMeta: page.Metadata}, nil
	}

	p := pager.ListPager{PageSize: size, PageFn: visitPage}
	_, _, err := p.List(ctx, options)
	return err
}

// EachTyped visits the objects that the method List of a typed client returns.
func EachTyped[T, L runtime.Object](ctx context.Context, list func(context.Context, metav1.ListOptions) (L, error), options metav1.ListOptions, visit func(T)) error {
	p := pager.ListPager{
		PageSize: size,
		PageFn: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			return list(ctx, options)
		},
	}

	return p.EachListItem(ctx, options, func(object runtime.Object) error {
		visit(object.(T))
		return nil
	})
}
