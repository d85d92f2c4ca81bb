package aws

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// createVersion is a call of kOps, which Muster only tries.
const createVersion action = "ec2:CreateLaunchTemplateVersion"

// dryRunTimeout bounds the dry runs for one launch template.
const dryRunTimeout = 30 * time.Second

// DeniedTemplateWrites returns the actions that an update by kOps needs for a launch template, and that these credentials lack
// (v1.36.3:upup/pkg/fi/cloudup/awstasks/launchtemplate_target_api.go:178). It changes nothing. EC2 authorizes a dry run like the call
// itself, so the answer includes permissions boundaries and service control policies.
func (o *Operator) DeniedTemplateWrites(ctx context.Context, t cloud.Template) (denied []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, dryRunTimeout)
	defer cancel()

	data := &ec2types.RequestLaunchTemplateData{}
	if t.Image != "" {
		data.ImageId = &t.Image
	}

	_, creating := callUnrecorded(ctx, createVersion, t.ID, o.ec2.CreateLaunchTemplateVersion,
		&ec2.CreateLaunchTemplateVersionInput{DryRun: aws.Bool(true), LaunchTemplateId: &t.ID, LaunchTemplateData: data})
	_, modifying := callUnrecorded(ctx, modifyTemplate, t.ID, o.ec2.ModifyLaunchTemplate,
		&ec2.ModifyLaunchTemplateInput{DryRun: aws.Bool(true), LaunchTemplateId: &t.ID, DefaultVersion: &t.Version})

	var unknown []error
	for _, answer := range []struct {
		action action
		err    error
	}{{createVersion, creating}, {modifyTemplate, modifying}} {
		response, isAnswered := errors.AsType[*responseError](answer.err)
		switch {
		case isAnswered && response.code == "UnauthorizedOperation":
			denied = append(denied, string(answer.action))
		case !isAnswered || response.code != "DryRunOperation":
			unknown = append(unknown, answer.err)
		}
	}

	return denied, errors.Join(unknown...)
}
