package aws

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func TestSettingsOfALaunchTemplateThatKopsDoesNotWrite(t *testing.T) {
	got := settingsNotOfKops(&types.ResponseLaunchTemplateData{
		ImageId: new("ami-1"), DisableApiTermination: new(false),
		MetadataOptions: &types.LaunchTemplateInstanceMetadataOptions{HttpTokens: "required", HttpEndpoint: "enabled", InstanceMetadataTags: "enabled"},
		Placement:       &types.LaunchTemplatePlacement{Tenancy: "dedicated", GroupName: new("rack")},
	})
	if want := []string{"MetadataOptions.InstanceMetadataTags enabled", "Placement.GroupName rack"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
