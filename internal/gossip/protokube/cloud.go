package protokube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// Cloud provides what the flags leave open, as it does for protokube.
type Cloud interface {
	// Self returns this instance's name and cluster.
	Self(ctx context.Context) (cloud.Self, error)
	// Seeds returns the addresses of a cluster's control plane.
	Seeds(ctx context.Context, cluster string) ([]netip.Addr, error)
	// Workers returns the addresses of its other instances.
	Workers(ctx context.Context, cluster string) ([]netip.Addr, error)
}

// Clouds are the supported clouds, by kOps's names.
type Clouds map[cluster.Cloud]Cloud

// check returns an error unless name is empty, a cloud on which kOps gossips, or metal, which means that there is no
// cloud API to query.
func (all Clouds) check(name cluster.Cloud) error {
	if _, ok := all[name]; ok || name == "" || name == cluster.Metal {
		return nil
	}
	return fmt.Errorf("--cloud %q: kOps supports gossip on %s; elsewhere, pass metal, which calls no cloud API", name, strings.Join(lists.Strings(slices.Sorted(maps.Keys(all))), ", "))
}

// How long to wait for Cloud.Self.
const (
	selfTimeout      = time.Minute
	savedSelfTimeout = 10 * time.Second // if the last run has saved its answer
)

// missingFlags returns the flags that were not given and that a cloud has to make up for.
func (c Config) missingFlags() (flags []string) {
	if c.Cluster == "" {
		flags = append(flags, "--cluster")
	}
	if c.Node == "" {
		flags = append(flags, "--node-name")
	}
	asks := c.Cloud != "" && c.Cloud != string(cluster.Metal)
	if asks && len(c.Seeds) == 0 && c.SeedsFile == "" {
		flags = append(flags, "--seeds")
	}
	return flags
}

// completeFromCloud queries the cloud for what was not given, and for nothing else.
func (c Config) completeFromCloud(ctx context.Context, clouds Clouds) (Config, error) {
	missing := c.missingFlags()
	if err := clouds.check(cluster.Cloud(c.Cloud)); err != nil || len(missing) == 0 {
		return c, err
	}
	hint := "pass " + strings.Join(missing, " and ")
	cl, ok := clouds[cluster.Cloud(c.Cloud)]
	if !ok {
		return c, fmt.Errorf("%s: there is no cloud API to look that up in (see --cloud)", hint)
	}
	if c.Node == "" || c.Cluster == "" {
		self, err := c.lookUpSelf(ctx, cl)
		if err != nil && c.hasSavedNodeAndClusterName() && !errors.Is(err, cloud.ErrUsage) {
			// Only now, because a disk image may have carried the saved names to another instance.
			self, c.selfErr = c.savedSelf, err
		} else if err != nil {
			return c, &cloudError{fmt.Errorf("look up this instance in %s: %w; or %s", c.Cloud, err, hint)}
		}
		c.Node = cmp.Or(c.Node, self.Name)
		c.Cluster = cmp.Or(c.Cluster, self.Cluster)
	}
	if len(c.Seeds) == 0 && c.SeedsFile == "" {
		c.instances = newInstanceList(cl, c.Cluster)
	}
	return c, nil
}

func (c Config) hasSavedNodeAndClusterName() bool {
	return c.savedSelf.Name != "" && c.savedSelf.Cluster != ""
}

// lookUpSelf asks the cloud which instance this is.
func (c Config) lookUpSelf(ctx context.Context, cl Cloud) (cloud.Self, error) {
	timeout := selfTimeout
	if c.hasSavedNodeAndClusterName() {
		timeout = savedSelfTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return cl.Self(ctx)
}

// cloudError says that the cloud did not answer, or with an error. A retry may succeed.
type cloudError struct{ error }

func (e *cloudError) Unwrap() error { return e.error }

// exitCode distinguishes bad input from transient failures.
func exitCode(err error) int {
	if _, ok := errors.AsType[*cloudError](err); ok && !errors.Is(err, cloud.ErrUsage) {
		return exitFailed
	}
	return exitUsage
}
