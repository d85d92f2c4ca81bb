package aws_test

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// karpenterAPI has one instance of Karpenter's, whose launch template is deleted.
func karpenterAPI() *fakeAWS {
	script := awstest.UserData{Cluster: "atlas.k8s.local", Release: "1.35.2", Group: "burst", Role: "Node"}.String()
	return &fakeAWS{answers: map[string][]answer{
		"DescribeInstances": {{http.StatusOK, `<DescribeInstancesResponse><reservationSet><item><instancesSet><item>
<instanceId>i-1</instanceId><instanceState><name>running</name></instanceState><tagSet>
<item><key>kops.k8s.io/instancegroup</key><value>burst</value></item><item><key>karpenter.sh/nodepool</key><value>default</value></item>
<item><key>aws:ec2launchtemplate:id</key><value>lt-deleted</value></item>
</tagSet></item></instancesSet></item></reservationSet></DescribeInstancesResponse>`}},
		"DescribeInstanceAttribute": {{http.StatusOK, "<DescribeInstanceAttributeResponse><userData><value>" +
			base64.StdEncoding.EncodeToString([]byte(script)) + "</value></userData></DescribeInstanceAttributeResponse>"}},
	}}
}

func TestAnInstanceOfKarpenterIsKnownByItsOwnUserData(t *testing.T) {
	api := karpenterAPI()
	server := httptest.NewServer(api)
	defer server.Close()
	provider := connect(t, server.URL)
	for range 2 {
		o, err := provider.Observe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if i := o.Groups[0].Instances[0]; i.Manager != cloud.ManagerKarpenter || i.Boot == nil || i.Boot.KopsVersion != "1.35.2" {
			t.Errorf("instance %+v, gaps %v", i, o.Gaps)
		}
	}
	if reads, templates := api.times("DescribeInstanceAttribute"), api.times("DescribeLaunchTemplateVersions"); reads != 1 || templates != 0 {
		t.Errorf("%d reads of the user-data and %d of launch templates, want 1 and 0", reads, templates)
	}
}

func TestUserDataThatIsDeniedIsAGap(t *testing.T) {
	api := karpenterAPI()
	api.answers["DescribeInstanceAttribute"] = []answer{ec2Error(http.StatusForbidden, "UnauthorizedOperation", "not authorized")}
	server := httptest.NewServer(api)
	defer server.Close()
	o, err := connect(t, server.URL).Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(o.Gaps, func(g cloud.Gap) bool { return g.What == cloud.GapUserData && g.Subject == "burst" }) {
		t.Errorf("gaps %v", o.Gaps)
	}
}
