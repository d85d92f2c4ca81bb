package aws

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
)

// maxImagesPerCall keeps a filter below EC2's limit of 200 values.
const maxImagesPerCall = 100

var _ cloud.ImageReader = (*Provider)(nil)

// Images describes AMIs, by ID. One that does not exist or is no longer shared has an entry that marks it unusable.
func (p *Provider) Images(ctx context.Context, ids []string) (map[string]cloud.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	images := map[string]cloud.Image{}
	for _, id := range ids {
		images[id] = cloud.Image{Unusable: "does not exist in " + p.region + ", or is no longer shared with this account"}
	}
	for some := range slices.Chunk(ids, maxImagesPerCall) {
		// With ImageIds instead of a filter, one deregistered AMI would fail the call for all.
		in := &ec2.DescribeImagesInput{Filters: []types.Filter{filter("image-id", some...)}, IncludeDeprecated: aws.Bool(true), IncludeDisabled: aws.Bool(true)}
		out, err := call(ctx, &recorder{}, describeImages, humanize.Count(len(some), "AMI"), p.ec2.DescribeImages, in)
		if err != nil {
			return nil, err
		}
		for _, i := range out.Images {
			images[aws.ToString(i.ImageId)] = imageOf(i)
		}
	}
	return images, nil
}

func imageOf(i types.Image) cloud.Image {
	image := cloud.Image{
		Name: aws.ToString(i.Name), Description: aws.ToString(i.Description), Owner: aws.ToString(i.OwnerId),
		ARM: i.Architecture == types.ArchitectureValuesArm64,
	}
	if i.State != "" && i.State != types.ImageStateAvailable {
		image.Unusable = "is in state " + string(i.State)
	}
	// Its owner still finds a deprecated AMI by name. A private one is likely to be this account's own.
	if deprecated, err := time.Parse(time.RFC3339, aws.ToString(i.DeprecationTime)); err == nil {
		image.Unlisted = aws.ToBool(i.Public) && deprecated.Before(time.Now())
	}
	return image
}
