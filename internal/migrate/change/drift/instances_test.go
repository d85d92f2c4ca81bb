package drift

import (
	"fmt"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

func TestOnlyWhatTheInstancesHaveFollowsFromKeepingIt(t *testing.T) {
	c := Cluster{Cloud: &cloud.Observation{Groups: []cloud.Group{{Name: "nodes", ID: "nodes.lyra"}}}}
	kept := []cloud.InstanceSetting{
		{Kind: cloud.SettingSecurityGroup, Group: "nodes", Value: "sg-db"},
		{Kind: cloud.SettingSecurityGroup, Group: "others", Value: "sg-open"},
		{Kind: cloud.SettingVolumeSize, Group: "nodes", Key: "/dev/xvdd", Value: "300"},
	}
	volume := func(size int) string { // as kOps 1.35.1 prints it, without some keys
		return fmt.Sprintf(`[{"DeviceName":"/dev/xvdd","EbsKmsKey":null,"EbsVolumeSize":%d,"EbsVolumeType":"gp3"}]`, size)
	}

	for _, tt := range []struct {
		field preview.Field
		want  bool
	}{
		{preview.Field{Name: "SecurityGroups", Old: "[id:sg-1]", New: "[id:sg-1, name:sg-db id:sg-db]"}, true},
		{preview.Field{Name: "SecurityGroups", Old: "[id:sg-1]", New: "[id:sg-1, name:sg-open id:sg-open]"}, false},
		{preview.Field{Name: "SecurityGroups", Old: "[id:sg-1]", New: "[name:sg-db id:sg-db]"}, false},
		{preview.Field{Name: "BlockDeviceMappings", Old: volume(20), New: volume(300)}, true},
		{preview.Field{Name: "BlockDeviceMappings", Old: volume(20), New: volume(10)}, false},
	} {
		change := Change{Resource: preview.Resource{Action: preview.Modify, Type: templateTask, Name: "nodes.lyra"}, Field: tt.field}
		if got := c.KeepsInstanceSettings(change, kept); got != tt.want {
			t.Errorf("%+v: got %t", tt.field, got)
		}
	}
}
