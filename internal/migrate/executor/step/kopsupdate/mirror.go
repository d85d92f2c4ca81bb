package kopsupdate

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/check/bootprobe"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/shell"
)

var imageLine = regexp.MustCompile(`^[ -]*image: *"?([^\s"]+)`)

// pullNewImages fails unless a node can pull the images that an update gives the running add-ons, if the cluster has a registry of its
// own. kOps does not check that the registry has them (v1.36.2:pkg/assets/builder.go:288), and no canary would come before the harm.
func (p Previewed) pullNewImages(ctx context.Context, logf func(string)) error {
	assets := p.seen.Features.Spec.Cluster.At("assets")
	if p.Rollback || assets.At("containerRegistry").Text()+assets.At("containerProxy").Text() == "" {
		return nil
	}
	var images []string
	for _, r := range p.Resources {
		_, gained := r.Field("Contents").Text.Lines()
		for _, line := range gained {
			if m := imageLine.FindStringSubmatch(line); m != nil && strings.Contains(r.Name, "-addons-") {
				images = lists.Union(images, m[1:])
			}
		}
	}

	pull := bootprobe.Pull{Images: images, Owner: "the new add-ons"}
	if err := pull.OnControlPlane(ctx, p.Env, p.seen, logf); err != nil {
		return fmt.Errorf("nothing was updated, because %w; copy the images of kOps %s to the registry: %s", err, p.Kops.Version, audit.CopyAssets(p.Env.ShellWith(p.Kops)))
	}
	return nil
}

// checkMirror is [Previewed.pullNewImages] for a step that Terraform applies. unknown is why the step has no preview; usually empty. Such a
// run may lack the access for the test, so the operator can accept the finding instead.
func (p Previewed) checkMirror(ctx context.Context, unknown string, logf func(string)) error {
	if p.Rollback || p.Accepts != nil && p.Accepts(audit.MirrorNeedsAssets, p.Env.Problem.Cluster) {
		return nil
	}

	explain := shell.Command("muster explain %s", audit.MirrorNeedsAssets)
	orAccept := fmt.Sprintf("if the registry has all images, accept %s with --accept; see: %s", audit.MirrorNeedsAssets, explain)
	if unknown == "" {
		if err := p.pullNewImages(ctx, logf); err != nil {
			return fmt.Errorf("%w\n%s", err, orAccept)
		}
		return nil
	}

	stored, err := observe.ReadStore(ctx, p.Env.Store, p.Env.Problem.Cluster)
	if err != nil {
		return err
	}
	if stored.Features.Spec.Cluster.At("assets", "containerRegistry").Text() == "" {
		return nil
	}

	return fmt.Errorf("nothing was updated, because it is unknown whether spec.assets.containerRegistry has the new images of the add-ons: %s\n%s", unknown, orAccept)
}
