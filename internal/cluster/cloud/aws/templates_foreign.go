package aws

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/humanize"
)

// kopsSettings are the parts of a launch template that kOps writes (v1.36.2:upup/pkg/fi/cloudup/awstasks/launchtemplate_target_api.go,
// RenderAWS), and so compares in its preview.
var kopsSettings = []string{
	"BlockDeviceMappings", "CreditSpecification", "EbsOptimized", "IamInstanceProfile", "ImageId", "InstanceMarketOptions", "InstanceType",
	"KeyName", "Monitoring", "Placement.Tenancy", "TagSpecifications", "UserData",
	"MetadataOptions.HttpProtocolIpv6", "MetadataOptions.HttpPutResponseHopLimit", "MetadataOptions.HttpTokens", "MetadataOptions.State",
	"NetworkInterfaces.0.AssociatePublicIpAddress", "NetworkInterfaces.0.DeleteOnTermination", "NetworkInterfaces.0.Groups",
	"NetworkInterfaces.0.Ipv6AddressCount",
}

// defaultSettings have the same effect as none. kOps's Terraform writes the first.
var defaultSettings = []string{"MetadataOptions.HttpEndpoint enabled", "MetadataOptions.InstanceMetadataTags disabled", "InstanceInitiatedShutdownBehavior stop"}

// settingsNotOfKops returns the other settings of a launch template version, each as "PATH VALUE".
func settingsNotOfKops(d *types.ResponseLaunchTemplateData) (settings []string) {
	var tree any
	if data, err := json.Marshal(d); err != nil || json.Unmarshal(data, &tree) != nil {
		return []string{"settings that could not be read"}
	}
	var walk func(path []string, value any)
	walk = func(path []string, value any) {
		if slices.Contains(kopsSettings, strings.Join(path, ".")) {
			return
		}
		switch value := value.(type) {
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(value)) {
				walk(append(path, key), value[key])
			}
		case []any:
			for i, item := range value {
				walk(append(path, strconv.Itoa(i)), item)
			}
		default:
			setting := strings.Join(path, ".") + " " + humanize.Short(fmt.Sprint(value))
			if !slices.Contains([]any{nil, "", false, 0.0}, value) && !slices.Contains(defaultSettings, setting) {
				settings = append(settings, setting)
			}
		}
	}
	walk(nil, tree)
	return settings
}
