package kopstest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
)

// preview is `kops update cluster` without --yes, of the spec in the given state store or else in k.Store. The text is that of
// kOps [Version], reduced to the launch templates' user-data. It lists none if this version was the last to update the cluster,
// unless a copy of the spec has DNS mode None.
func (k Kops) preview(ctx context.Context, state, name, roles string, out io.Writer) (err error) {
	last, lastErr := k.Store.Get(ctx, store.Paths(name).KopsVersion())
	if state != "" {
		if k.Store, err = open.Store(ctx, state, open.Config{Getenv: func(string) string { return "" }}); err != nil {
			return err
		}
	}
	stored, err := store.Read(ctx, k.Store, name)
	if err != nil {
		return err
	}
	spec, err := stored.Parse()
	if err != nil {
		return err
	}
	if err := validate(stored.Manifest()); err != nil {
		return err
	}
	sizes, err := k.previewSizes(ctx, spec)
	if err != nil {
		return err
	}
	isRendered := lastErr == nil && string(last.Data) == k.Version && (state == "" || !spec.UsesNoneDNS())
	if isRendered && sizes == "" {
		fmt.Fprintln(out, "No changes need to be applied")
		return nil
	}
	fmt.Fprint(out, "Will modify resources:\n", sizes)
	for _, g := range spec.Groups {
		if isRendered || !isChosen(g.Role, roles) {
			continue
		}
		template, line := g.Name+"."+name, "APIServerIPs:"
		if g.Role == cluster.RoleControlPlane {
			template, line = g.Name+".masters."+name, "NodeupConfigHash: eceDpYBxDAbFoILVDJMLpvufI+c9Qi2bKxdusFl23kg="
		}
		fmt.Fprintf(out, "  LaunchTemplate/%s\n  \t%-20s\n  \t%-20s\t+ %s\n\n", template, "UserData", "", line)
	}
	fmt.Fprintln(out, "Must specify --yes to apply changes")
	return nil
}

// previewSizes returns the part of a preview that [Kops.PreviewsSizes] asks for.
func (k Kops) previewSizes(ctx context.Context, spec *cluster.Cluster) (string, error) {
	if !k.PreviewsSizes {
		return "", nil
	}
	site, err := k.Open(ctx, spec.Name)
	if err != nil {
		return "", err
	}
	seen, err := site.Observe(ctx)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	for _, have := range seen.Groups {
		for _, want := range spec.Groups {
			if want.Name == have.Name && want.MaxSize != have.Max {
				fmt.Fprintf(&text, "  AutoscalingGroup/%s\n  \t%-20s\t %d -> %d\n\n", have.ID, "MaxSize", have.Max, want.MaxSize)
			}
		}
	}
	return text.String(), nil
}

// validate has one refusal of kOps [Version]: encryption without its secret, which the fake never has.
func validate(manifest []byte) error {
	spec, err := cluster.ParseKopsSpec(manifest)
	if err == nil && spec.Cluster.At("encryptionConfig").IsTrue() {
		return errors.New("could not find encryptionconfig secret")
	}
	return err
}
