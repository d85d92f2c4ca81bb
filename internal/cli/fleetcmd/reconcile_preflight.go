package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cli/statestore"
	cloudopen "github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
)

// concurrentChecks bounds the clusters whose contexts are checked at a time.
const concurrentChecks = 8

// checkContexts returns an error for each kubeconfig context that leads to another cluster or has expired, before it
// fails a late wave. What it cannot find out is left to each cluster's own run, which verifies everything.
func (o *clusterFlags) checkContexts(ctx context.Context, stores map[string]store.Store, members []wave.Cluster) []error {
	errs := make([]error, len(members))
	var checks errgroup.Group
	checks.SetLimit(concurrentChecks)
	for i, m := range members {
		checks.Go(func() error {
			errs[i] = o.checkContext(ctx, stores[m.State], m)
			return nil
		})
	}
	_ = checks.Wait() // none of them fails
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

// checkContext fails if m's kubeconfig context has expired or leads to another cluster. It asks the cloud and the API
// server only if the context does not have the CA in the state store.
func (o *clusterFlags) checkContext(ctx context.Context, st store.Store, m wave.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout+statestore.CloudTimeout)
	defer cancel()
	config := kube.Config{Kubeconfig: o.kubeconfig, Context: o.kubeContext(m.Name)}
	c := preflight.Cluster{Name: m.Name, Export: func() preflight.Export { return o.export(m, o.installedKops(ctx)) }}
	client, err := kube.Open(config)
	if err != nil {
		return err
	}
	if expires := client.Expiry(); !expires.IsZero() && time.Now().After(expires) {
		return fmt.Errorf("the credentials of context %q have expired; %s", config.Context, c.Export().Advice())
	}
	seen, err := observe.ReadStore(ctx, st, m.Name)
	if err != nil {
		return ctx.Err()
	}
	if c.Authorities = kube.ParseCertificates(seen.CABundle()); len(c.Authorities) == 0 || c.Recognizes(config) {
		return nil
	}
	provider, err := cloudopen.Provider(ctx, seen.Spec, cloudopen.Config{Getenv: os.Getenv, Timeout: statestore.CloudTimeout})
	if err == nil {
		c.Cloud, err = provider.Observe(ctx)
	}
	if err == nil {
		_, err = c.SelectContext(ctx, config, "")
	}
	if errors.As(err, new(*preflight.MismatchError)) {
		return err
	}
	return ctx.Err()
}
