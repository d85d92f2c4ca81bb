package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// DropVersions deletes the versions of a launch template older than keep, which becomes the default if an older one was.
// It returns how many it deleted.
func (o *Operator) DropVersions(ctx context.Context, template, keep string) (dropped int, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "delete versions before %s of launch template %s", keep, template) }()
	all, at, err := o.listVersions(ctx, template, keep)
	if err != nil {
		return 0, err
	}
	return o.deleteVersions(ctx, all[:at], all[at])
}

// RevertTemplate makes an earlier version of a group's launch template the latest again, by deleting the later ones. It refuses unless
// that version has the contents of the latest, and all later ones were created since a time. At no moment would the group launch
// anything else.
//
// AWS does not document that the highest remaining version becomes the latest. Ansible's tests against AWS assert it
// (amazon.aws at 1c949de8, tests/integration/targets/ec2_launch_template/tasks/deletion.yml).
func (o *Operator) RevertTemplate(ctx context.Context, group, to string, since time.Time) (err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "return to launch template version %s in %s", to, group) }()
	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	update := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group, LaunchTemplate: g.LaunchTemplate, MixedInstancesPolicy: g.MixedInstancesPolicy}
	uses := update.LaunchTemplate
	if mixed := update.MixedInstancesPolicy; mixed != nil && mixed.LaunchTemplate != nil {
		uses, update.LaunchTemplate = mixed.LaunchTemplate.LaunchTemplateSpecification, nil
	}
	if uses == nil {
		return errors.New("it has no launch template")
	}
	all, at, err := o.listVersions(ctx, aws.ToString(uses.LaunchTemplateId), to)
	if err != nil || at == len(all)-1 {
		return err
	}
	keep, between, latest := all[at], all[at+1:len(all)-1], all[len(all)-1]
	numbered := slices.Contains([]string{versionNumber(latest), to}, aws.ToString(uses.Version)) // as in kOps's Terraform
	switch {
	case !numbered && aws.ToString(uses.Version) != "$Latest":
		return errors.New("it does not use the latest version")
	case aws.ToTime(all[at+1].CreateTime).Before(since):
		return fmt.Errorf("version %s is from before the migration", versionNumber(all[at+1]))
	case keep.LaunchTemplateData == nil || latest.LaunchTemplateData == nil || contentHash(keep.LaunchTemplateData) != contentHash(latest.LaunchTemplateData):
		return fmt.Errorf("version %s has other contents", versionNumber(latest))
	}

	// The latest goes last, or the group would fall back to one in between.
	if _, err := o.deleteVersions(ctx, between, keep); err != nil {
		return err
	}
	if numbered {
		uses.Version, uses.LaunchTemplateName = &to, nil // the call takes an ID or a name
		if _, err := change(ctx, o, updateGroup, group, o.autoscaling.UpdateAutoScalingGroup, update); err != nil {
			return err
		}
	}
	_, err = o.deleteVersions(ctx, all[len(all)-1:], keep)
	return err
}

func versionNumber(v types.LaunchTemplateVersion) string {
	return strconv.FormatInt(aws.ToInt64(v.VersionNumber), 10)
}

// listVersions returns the versions of one of the cluster's launch templates, the oldest first, and the index of the one with a number.
func (o *Operator) listVersions(ctx context.Context, template, number string) (all []types.LaunchTemplateVersion, at int, _ error) {
	found, err := callUnrecorded(ctx, describeTemplates, template, o.ec2.DescribeLaunchTemplates, &ec2.DescribeLaunchTemplatesInput{LaunchTemplateIds: []string{template}})
	if err != nil {
		return nil, 0, err
	}
	if len(found.LaunchTemplates) != 1 || tagsOf(found.LaunchTemplates[0].Tags)[tagCluster] != o.cluster {
		return nil, 0, o.errForeign("launch template " + template)
	}
	in := &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: &template, MaxResults: aws.Int32(200)}
	all, err = callPages(ctx, &recorder{}, describeTemplateVersions, template, o.ec2.DescribeLaunchTemplateVersions, in, &in.NextToken,
		func(out *ec2.DescribeLaunchTemplateVersionsOutput) ([]types.LaunchTemplateVersion, *string) {
			return out.LaunchTemplateVersions, out.NextToken
		})
	if err != nil {
		return nil, 0, err
	}

	slices.SortFunc(all, func(a, b types.LaunchTemplateVersion) int {
		return cmp.Compare(aws.ToInt64(a.VersionNumber), aws.ToInt64(b.VersionNumber))
	})
	if at = slices.IndexFunc(all, func(v types.LaunchTemplateVersion) bool { return versionNumber(v) == number }); at < 0 {
		return nil, 0, fmt.Errorf("version %s: %w", number, cloud.ErrNotFound)
	}
	return all, at, nil
}

// deleteVersions deletes versions of a launch template. If one is the default, which cannot be deleted, keep takes its place.
func (o *Operator) deleteVersions(ctx context.Context, versions []types.LaunchTemplateVersion, keep types.LaunchTemplateVersion) (deleted int, _ error) {
	if len(versions) == 0 {
		return 0, nil
	}

	if slices.ContainsFunc(versions, func(v types.LaunchTemplateVersion) bool { return aws.ToBool(v.DefaultVersion) }) {
		if err := o.setDefaultVersion(ctx, keep); err != nil {
			return 0, err
		}
	}

	template, numbers := aws.ToString(keep.LaunchTemplateId), lists.Map(versions, versionNumber)
	for some := range slices.Chunk(numbers, 200) {
		out, err := change(ctx, o, deleteVersions, template, o.ec2.DeleteLaunchTemplateVersions, &ec2.DeleteLaunchTemplateVersionsInput{LaunchTemplateId: &template, Versions: some})
		if err != nil {
			return deleted, err
		}

		deleted += len(out.SuccessfullyDeletedLaunchTemplateVersions)
		for _, bad := range out.UnsuccessfullyDeletedLaunchTemplateVersions {
			if why := bad.ResponseError; why != nil && why.Code != types.LaunchTemplateErrorCodeLaunchTemplateVersionDoesNotExist {
				return deleted, fmt.Errorf("version %d was not deleted: %s", aws.ToInt64(bad.VersionNumber), oneLine(aws.ToString(why.Message)))
			}
		}
	}

	return deleted, o.awaitShown(ctx, "the launch template without those versions", func(ctx context.Context) (bool, error) {
		left, _, err := o.listVersions(ctx, template, versionNumber(keep))
		isDeleted := func(v types.LaunchTemplateVersion) bool { return slices.Contains(numbers, versionNumber(v)) }

		return !slices.ContainsFunc(left, isDeleted), err
	})
}

func (o *Operator) setDefaultVersion(ctx context.Context, v types.LaunchTemplateVersion) error {
	template, number := aws.ToString(v.LaunchTemplateId), versionNumber(v)
	in := &ec2.ModifyLaunchTemplateInput{LaunchTemplateId: &template, DefaultVersion: &number}
	if _, err := change(ctx, o, modifyTemplate, template, o.ec2.ModifyLaunchTemplate, in); err != nil {
		return err
	}

	return o.awaitShown(ctx, "version "+number+" as the default", func(ctx context.Context) (bool, error) {
		all, at, err := o.listVersions(ctx, template, number)
		return err == nil && aws.ToBool(all[at].DefaultVersion), err
	})
}
