package runner

import (
	"context"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/humanize"
)

// A templateWriteTester is an [AWSOperator] that can try the changes of a launch template without making them.
type templateWriteTester interface {
	DeniedTemplateWrites(context.Context, cloud.Template) ([]string, error)
}

var _ templateWriteTester = (*aws.Operator)(nil)

// checkTemplateWrites refuses a run whose update could write the state store and the IAM policies, but not the launch templates. New nodes
// could not join after such an update. Of the services that an update changes, only EC2 has dry runs.
func (r *Runner) checkTemplateWrites(ctx context.Context) error {
	if r.stored.Spec.Cloud != cluster.AWS || r.stored.Cloud == nil {
		return nil
	}

	operator, err := r.backends.AWS(ctx, r.stored.Spec)
	if err != nil {
		return &InputError{err}
	}
	tester, canTest := operator.(templateWriteTester)
	if !canTest {
		return nil
	}

	// One group of each role keeps the number of calls constant.
	isTested := map[cluster.Role]bool{}
	for _, g := range r.stored.Cloud.Groups {
		if isTested[g.Role] || g.Karpenter || g.Template.ID == "" {
			continue
		}
		isTested[g.Role] = true

		denied, err := tester.DeniedTemplateWrites(ctx, g.Template)
		if len(denied) > 0 {
			return inputErrorf("nothing was changed, because these AWS credentials lack %s for the launch template of %s, so kOps's update would fail halfway; "+
				"use the credentials with which you run kops update cluster", strings.Join(denied, " and "), g.Name)
		}
		if err != nil {
			r.warnf("it was not checked whether kOps may change the launch templates: %s", humanize.FirstLine(err))
			return ctx.Err()
		}
	}

	return nil
}
