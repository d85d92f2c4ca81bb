package runner

import (
	"context"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// checkCredentials refuses a run whose kOps would put other credentials into the cluster than it has, unless the operator wants that.
// They may be an administrator's, or expire with the operator's session.
func (r *Runner) checkCredentials(ctx context.Context) error {
	if r.request.ReplaceCredentials {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	changed, err := r.stored.ChangedCredentials(ctx, r.backends.Getenv)
	if err != nil || len(changed) == 0 {
		return err
	}

	variables := lists.Map(changed, func(c kops.CredentialChange) string { return c.Variable })
	return r.lacks(fmt.Errorf("kOps would copy this shell's %s into the cluster, which has other values; use the cluster's own, or pass --replace-credentials to change them",
		strings.Join(variables, " and ")))
}
