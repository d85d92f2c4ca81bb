package verdict

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
)

const editsOfAddons = "the edits of add-ons in the cluster, which an update undoes"

// readAddons sets r.addons. It only notes that the API or a permission is missing.
func (r *review) readAddons(ctx context.Context) error {
	if r.api == nil { // which the audit reports
		return nil
	}
	client, err := kube.Open(*r.api)
	if err == nil {
		defer client.Close()
		r.addons, err = liveaddons.Read(ctx, client, r.Store, r.seen.Spec.Name)
	}
	switch {
	case liveaddons.IsDenied(err):
		r.found.Denied = editsOfAddons + ": " + humanize.Line(err.Error()) + "; allow the kubeconfig's user to get and list the objects of kOps's add-ons"
	case err != nil:
		return fmt.Errorf("%s: %w", editsOfAddons, err)
	}
	return nil
}
