package change

import (
	"context"
	"errors"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
)

// HasReadAllAddons reports whether the reviews so far have left out no object of the add-ons.
func (r *Reviewer) HasReadAllAddons() bool { return r.skipped == nil }

// skipUnreadAddons is the [Reviewer.SkipAddons] of a plan. A dry run may have fewer permissions than the run.
func (r *planReview) skipUnreadAddons(_ context.Context, cause error) bool {
	if !kube.IsDenied(cause) {
		return false
	}

	r.Found.UnreadAddons = DescribeUnreadAddons(cause) + ". An update may undo such changes, and Muster cannot save them; " + access.Advice
	r.Found.AddonsAreDenied = !liveaddons.LacksOnlyOwnObjects(cause)
	return true
}

// DescribeUnreadAddons says what was not checked because the add-ons could not be read, and after a colon why.
func DescribeUnreadAddons(cause error) string {
	partial, isPartial := errors.AsType[*liveaddons.PartialError](cause)
	if !isPartial {
		return "the edits of any add-on: " + humanize.Line(cause.Error())
	}

	kinds := humanize.Escape(strings.Join(partial.Kinds, ", "))
	if len(partial.Addons) == 0 {
		return "which objects were added to the add-ons: the kubeconfig's user may not list the kinds " + kinds
	}
	return "the edits of the add-ons " + humanize.Escape(strings.Join(partial.Addons, ", ")) + ": the kubeconfig's user may not read all objects of the kinds " + kinds
}
