package observe_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
)

// touchedCluster is a cluster whose instances have some settings, and whose API has some more objects, by their collections.
type touchedCluster struct {
	*liveCluster
	settings []cloud.InstanceSetting
	gaps     []cloud.SettingGap
	objects  map[string]string
}

func (c touchedCluster) InstanceSettings(context.Context, []netip.Prefix) ([]cloud.InstanceSetting, []cloud.SettingGap) {
	return slices.Clone(c.settings), c.gaps
}

func (c touchedCluster) Get(ctx context.Context, collection string, query url.Values, limit int64, answer any) error {
	if item, has := c.objects[path.Base(collection)]; has {
		return json.Unmarshal([]byte(`{"items": [`+item+`]}`), answer)
	}

	return c.liveCluster.Get(ctx, collection, query, limit, answer)
}

func (c touchedCluster) input(t *testing.T) audit.Input {
	t.Helper()
	seen, err := observe.ReadStore(t.Context(), c.store, "lyra.k8s.local")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(seen.Observe(t.Context(), c), workloads.Inspect(t.Context(), seen, c, workloads.Options{})); err != nil {
		t.Fatal(err)
	}

	return seen.Audit()
}

func onWorker(kind cloud.SettingKind, key, value string) cloud.InstanceSetting {
	return cloud.InstanceSetting{Kind: kind, Group: "nodes", Instance: "i-nodes", Key: key, Value: value, Text: "the setting"}
}

func TestASettingOfAnInstanceIsLostUnlessSomethingMakesItAgain(t *testing.T) {
	const arn, role = "arn:aws:elasticloadbalancing:us-east-1:1:targetgroup/shop/1", "role: Node,"
	targetGroup, volume := onWorker(cloud.SettingLoadBalancer, "shop", arn), onWorker(cloud.SettingVolume, "", "vol-1")
	record, sourceCheck := onWorker(cloud.SettingRecord, "", "shop.example.com"), onWorker(cloud.SettingSourceCheck, "", "")

	for name, tt := range map[string]struct {
		setting cloud.InstanceSetting
		inGroup string
		objects map[string]string
		want    string
	}{
		"a target group":        {setting: targetGroup, want: "[0].targetGroupARN=" + arn},
		"after another":         {setting: targetGroup, inGroup: "externalLoadBalancers: [{loadBalancerName: old}],", want: "[1].targetGroupARN="},
		"in the spec":           {setting: targetGroup, inGroup: "externalLoadBalancers: [{targetGroupArn: '" + arn + "'}],"},
		"bound by its ARN":      {setting: targetGroup, objects: map[string]string{"targetgroupbindings": `{"spec": {"targetGroupARN": "` + arn + `"}}`}},
		"bound by its name":     {setting: targetGroup, objects: map[string]string{"targetgroupbindings": `{"spec": {"targetGroupName": "shop"}}`}},
		"beside a bound one":    {setting: targetGroup, objects: map[string]string{"targetgroupbindings": `{"spec": {"targetGroupName": "shop2"}}`}, want: arn},
		"a volume":              {setting: volume, want: "PersistentVolume"},
		"a static volume":       {setting: volume, objects: map[string]string{"persistentvolumes": `{"spec": {"csi": {"volumeHandle": "vol-1"}}}`}},
		"an in-tree volume":     {setting: volume, objects: map[string]string{"persistentvolumes": `{"spec": {"awsElasticBlockStore": {"volumeID": "aws://a/vol-1"}}}`}},
		"a record":              {setting: record, want: "external-dns"},
		"a record of a Service": {setting: record, objects: map[string]string{"services": `{"metadata": {"annotations": {"dns.alpha.kubernetes.io/external": "shop.example.com."}}}`}},
		"a record of kOps":      {setting: onWorker(cloud.SettingRecord, "", "api.internal.lyra.k8s.local")},
		"the check of a hook":   {setting: sourceCheck, inGroup: "hooks: [{manifest: 'ExecStart=aws ec2 modify-instance-attribute --no-source-dest-check'}],"},
		"a larger root volume":  {setting: onWorker(cloud.SettingVolumeSize, "", "300"), inGroup: "rootVolumeSize: 200,", want: "spec.rootVolume.size=300"},
		"a still larger spec":   {setting: onWorker(cloud.SettingVolumeSize, "", "300"), inGroup: "rootVolumeSize: 400,"},
		"a volume of the spec":  {setting: onWorker(cloud.SettingVolumeSize, "/dev/xvdd", "300"), inGroup: "volumes: [{device: /dev/xvdd, size: 20}],", want: "volumes[0].size=300"},
		"a tag":                 {setting: onWorker(cloud.SettingTag, "team", "shop"), want: "spec.cloudLabels=team=shop"},
		"a tag with a secret":   {setting: onWorker(cloud.SettingTag, "token", "hunter2"), want: "its value may be a secret"},
	} {
		t.Run(name, func(t *testing.T) {
			in := touchedCluster{liveCluster: newLiveCluster(t, role, role+" "+tt.inGroup), settings: []cloud.InstanceSetting{tt.setting}, objects: tt.objects}.input(t)
			if tt.want == "" {
				wantShown(t, in, "MU770")
				return
			}

			wantShown(t, in, "MU770", "new nodes of nodes would lack what i-nodes has: the setting", tt.want)
			if text := fmt.Sprint(audit.Run(in, nil).Findings); strings.Contains(text, "hunter2") {
				t.Errorf("a finding has the secret: %s", text)
			}
		})
	}
}

func TestWhatThePodNetworkSetsOnAnInstanceIsNotLost(t *testing.T) {
	settings := []cloud.InstanceSetting{onWorker(cloud.SettingAddress, "", "10.0.0.9"), onWorker(cloud.SettingSourceCheck, "", "")}
	for networking, want := range map[string]string{
		"cilium: {}":                          "InstanceAddress InstanceSourceCheck",
		"cilium: {ipam: eni}":                 "InstanceSourceCheck",
		"amazonvpc: {}":                       "InstanceSourceCheck",
		"calico: {}":                          "InstanceAddress",
		"calico: {awsSrcDstCheck: DoNothing}": "InstanceAddress InstanceSourceCheck",
		"kubenet: {}":                         "InstanceAddress",
		"cni: {}":                             "",
	} {
		l := newLiveCluster(t, "cilium: {etcdManaged: false}", networking)

		var lost []string
		for _, loss := range (touchedCluster{liveCluster: l, settings: settings}).input(t).InstanceLosses() {
			lost = append(lost, string(loss.Kind))
		}
		if strings.Join(lost, " ") != want {
			t.Errorf("with %s, new nodes would lack %q; want %q", networking, lost, want)
		}
	}
}

func TestAFloatingIPIsNotLost(t *testing.T) {
	const address = "10.0.0.254"
	c := touchedCluster{liveCluster: newLiveCluster(t), settings: []cloud.InstanceSetting{
		{Kind: cloud.SettingAddress, Group: "masters", Instance: "i-masters", Value: address, Text: "secondary address"},
	}}
	c.seen.Groups[0].Instances[0].FloatingIPs = []netip.Addr{netip.MustParseAddr(address)}
	wantShown(t, c.input(t), "MU770", "secondary address")

	c.seen.Groups[1].Template.Boot.APIServerIPs = []string{address}
	wantShown(t, c.input(t), "MU770")
}

func TestEarlierPermissionsLeaveTheSettingsOfInstancesUncheckedAndBlockNothing(t *testing.T) {
	c := touchedCluster{liveCluster: newLiveCluster(t), settings: []cloud.InstanceSetting{onWorker(cloud.SettingLoadBalancer, "shop", "arn:shop")}}
	allowed := audit.Run(c.input(t), nil)

	c.denied, c.gaps = "targetgroupbindings", []cloud.SettingGap{{What: "the routes that lead to instances", Err: cloud.ErrDenied}}
	in := c.input(t)
	skipped := strings.Join(in.SkippedChecks(), "\n")
	for _, want := range []string{"the routes that lead to instances", "muster iam operator-policy", "TargetGroupBindings"} {
		if !strings.Contains(skipped, want) {
			t.Errorf("the skipped checks lack %q:\n%s", want, skipped)
		}
	}

	wantShown(t, in, "MU770", "a controller may manage it")
	if r := audit.Run(in, nil); !slices.Equal(r.Unread, allowed.Unread) || !slices.Equal(r.Denied, allowed.Denied) {
		t.Errorf("unread: %q; denied: %q", r.Unread, r.Denied)
	}
}

func TestAThousandVolumesAreOneChangeThatProtectsTheirData(t *testing.T) {
	c := touchedCluster{liveCluster: newLiveCluster(t)}
	for i := range 1000 {
		id := fmt.Sprint("i-", i)
		c.addWorker(id)
		c.settings = append(c.settings, cloud.InstanceSetting{Kind: cloud.SettingVolume, Group: "nodes", Instance: id, Text: "volume of " + id, IsDeleted: i == 7})
	}

	in := c.input(t)
	wantShown(t, in, "MU770", "1,000 of 1,001 instances have", "and 994 more")
	if !drift.OfInstanceLoss(in.InstanceLosses()[0]).ThreatensData() {
		t.Error("an answer to a question could give up a volume that is deleted with its instance")
	}
}
