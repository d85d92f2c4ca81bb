package dnscontroller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// maxObjectBytes bounds the response to a dry run. etcd stores no larger object.
const maxObjectBytes = 4 << 20

// IsKeptBy reports whether one of some steps calls [Keep].
func IsKeptBy(steps []plan.StepID) bool { return slices.Contains(steps, plan.StepKeepDNSController) }

// TryKeep makes the patches of [Keep] in a server-side dry run, which stores nothing. refusals has an indented line for each that the API
// server refuses, after a line break. The error says why that is unknown of another.
func TryKeep(ctx context.Context, api *kube.Client) (refusals string, _ error) {
	var unknown []error
	for _, o := range objects {
		trying, cancel := context.WithTimeout(ctx, requestTimeout)
		err := api.Try(trying, kube.DryRunOfMergePatch(o.path, fieldManager, json.RawMessage(keepPatch)), maxObjectBytes, new(struct{}))
		cancel()

		status, isAnswer := errors.AsType[*apierrors.StatusError](err)
		switch {
		case err == nil, apierrors.IsNotFound(err): // the step's precondition is that dns-controller is deployed
		case isAnswer && isRefusal(status):
			refusals += "\n  " + o.name + ": " + humanize.Escape(status.Error())
		default:
			unknown = append(unknown, fmt.Errorf("%s: %w", o.name, err))
		}
	}
	return refusals, errors.Join(unknown...)
}

// isRefusal reports whether the patch itself would get the response to its dry run. An admission webhook chooses its own status.
func isRefusal(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || strings.Contains(err.Error(), "denied the request")
}
