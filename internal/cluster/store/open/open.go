// Package open opens a state store by its URL. It has the only list of drivers, and is the only place that knows which
// environment variables kOps reads.
package open

import (
	"context"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/file"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/cluster/store/moved"
)

// Config configures how stores are opened.
type Config struct {
	// Getenv reads the environment. Nil means an empty one.
	Getenv func(string) string
	// Notice is called with warnings for the user, each once, during reads and writes but never concurrently. Nil discards
	// them.
	Notice func(string)
}

const knownSchemes = "file://, s3://, gs://, azureblob://, swift://, do://, linode://, hos://, scw://, memory://"

// Store opens the store with a URL as kOps spells it. Errors that the user can correct are a [*store.Error].
func Store(ctx context.Context, where string, c Config) (store.Store, error) {
	st, err := openDriver(ctx, where, c)
	if err != nil {
		return nil, err
	}
	return stateStore{moved.New(st), c}, nil
}

// stateStore is a store that remembers how it was opened.
type stateStore struct {
	*moved.Store
	config Config
}

// OpenBucket implements [store.BucketOpener]. The URL comes from a spec, so it may not choose where the credentials go, as the account
// in a URL of Azure would.
func (s stateStore) OpenBucket(ctx context.Context, url string) (store.Store, error) {
	scheme, _, _ := strings.Cut(s.URL(), "://")
	if !strings.HasPrefix(url, scheme+"://") || scheme == "azureblob" || scheme == "memory" {
		return nil, store.ErrUnsupported
	}
	return openDriver(ctx, url, s.config)
}

func openDriver(ctx context.Context, where string, c Config) (store.Store, error) {
	if c.Getenv == nil {
		c.Getenv = func(string) string { return "" }
	}
	scheme, rest, ok := strings.Cut(where, "://")
	if !ok {
		return nil, &store.Error{Where: fmt.Sprintf("%q", where), What: "is not a state store URL", Next: "write it as kOps does, such as s3://kops-state; muster reads " + knownSchemes}
	}
	switch scheme {
	case "file":
		if rest == "" {
			return nil, &store.Error{Where: where, What: "names no directory", Next: "write it as file:///path/to/state"}
		}
		return file.Open(rest)
	case "memory":
		return &mem.Store{Name: rest}, nil
	}
	return remote(ctx, scheme, rest, c)
}
