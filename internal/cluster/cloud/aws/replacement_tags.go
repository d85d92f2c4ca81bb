package aws

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// tagReplacing saves a group's own sizes, followed by the instances for each of which it has one instance more. The list goes on in the
// tags muster.dev/replacing-2, muster.dev/replacing-3 and so on.
const tagReplacing = "muster.dev/replacing"

const (
	// A group can have 50 tags, each with a value of 256 characters (Auto Scaling User Guide, "Tag naming and usage restrictions").
	mostGroupTags   = 50
	longestTagValue = 256
	// shortIDLength is how many digits of an instance's ID the tags have. An entry may also be a whole ID.
	shortIDLength = 8
)

func shortID(id string) string { return id[max(len(id)-shortIDLength, 0):] }

// replacingTagKey returns the key of one of those tags, of which the first has the number 0.
func replacingTagKey(n int) string {
	if n == 0 {
		return tagReplacing
	}
	return tagReplacing + "-" + strconv.Itoa(n+1)
}

func isReplacingTag(t types.TagDescription) bool {
	return strings.HasPrefix(aws.ToString(t.Key), tagReplacing)
}

// enlargement is what those tags say.
type enlargement struct {
	sizes
	// old has short IDs.
	old []string
}

// enlargementOf returns a group's own sizes, and the instances that its tags name. An autoscaler may have added to its size since.
func enlargementOf(g types.AutoScalingGroup) enlargement {
	var e enlargement
	value, _ := groupTag(g, tagReplacing)
	if _, err := fmt.Sscanf(value, "%d %d %d", &e.min, &e.desired, &e.max); err != nil {
		return enlargement{sizes: sizesOf(g)}
	}

	ids := strings.Fields(value)[3:]
	for n := 1; n < mostGroupTags; n++ {
		more, _ := groupTag(g, replacingTagKey(n))
		ids = append(ids, strings.Fields(more)...)
	}

	e.old = lists.Map(ids, shortID)
	e.desired = max(e.desired, sizesOf(g).desired-int32(len(e.old)))

	return e
}

// tagValues returns the values of as many tags as an enlargement needs.
func (e enlargement) tagValues() []string {
	values := []string{fmt.Sprintf("%d %d %d", e.min, e.desired, e.max)}
	for _, id := range e.old {
		last := len(values) - 1
		if longer := values[last] + " " + id; len(longer) <= longestTagValue {
			values[last] = longer
		} else {
			values = append(values, id)
		}
	}

	return values
}

// wholeIDs returns the IDs of some instances of a group. The short ID remains for one that the group no longer lists.
func wholeIDs(g types.AutoScalingGroup, short []string) []string {
	ids := slices.Clone(short)
	for _, i := range g.Instances {
		id := aws.ToString(i.InstanceId)
		if at := slices.Index(short, shortID(id)); at >= 0 {
			ids[at] = id
		}
	}

	return ids
}

// saveEnlargement writes or deletes the tags of a group in one call, so that they always belong together. One that is no longer needed
// stays empty until all are deleted.
func (o *Operator) saveEnlargement(ctx context.Context, g types.AutoScalingGroup, e enlargement) error {
	group := aws.ToString(g.AutoScalingGroupName)
	others := len(slices.DeleteFunc(slices.Clone(g.Tags), isReplacingTag))

	if len(e.old) == 0 {
		var tags []types.Tag
		for _, t := range g.Tags {
			if isReplacingTag(t) {
				tags = append(tags, newScalingGroupTag(group, aws.ToString(t.Key), ""))
			}
		}

		_, err := change(ctx, o, deleteTags, group, o.autoscaling.DeleteTags, &autoscaling.DeleteTagsInput{Tags: tags})
		return err
	}

	values := e.tagValues()
	if others+len(values) > mostGroupTags {
		return fmt.Errorf("the group has too many tags to record %d replacements; pass a lower --max-away: %w", len(e.old), cloud.ErrUsage)
	}

	tags := make([]types.Tag, max(len(values), len(g.Tags)-others))
	for n := range tags {
		tags[n] = newScalingGroupTag(group, replacingTagKey(n), "")
		tags[n].Value = new("")
		if n < len(values) {
			tags[n].Value = &values[n]
		}
	}

	_, err := change(ctx, o, createTags, group, o.autoscaling.CreateOrUpdateTags, &autoscaling.CreateOrUpdateTagsInput{Tags: tags})
	return err
}
