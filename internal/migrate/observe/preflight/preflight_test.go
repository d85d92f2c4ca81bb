package preflight

import (
	"errors"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

const atlas = "atlas.k8s.local"

func observation() *cloud.Observation {
	return &cloud.Observation{
		Cloud: cluster.AWS,
		Groups: []cloud.Group{{
			Name: "control-plane", ID: "control-plane.masters." + atlas, Instances: []cloud.Instance{{ID: "i-1", Name: "control-plane-000000"}},
			Template: cloud.Template{ID: "lt-1", Boot: &cloud.BootConfig{ConfigBase: "s3://state/" + atlas}},
		}},
		LoadBalancers: []cloud.LoadBalancer{{ID: "arn:aws:elasticloadbalancing:us-east-1:111111111111:loadbalancer/net/api/1"}},
	}
}

func TestAnotherAccountOrStateStoreIsRefused(t *testing.T) {
	began := Cluster{Name: atlas, Cloud: observation()}.Identity(API{})
	for _, tt := range []struct {
		name    string
		store   string
		earlier journal.Identity
		change  func(*cloud.Observation)
		want    string
	}{
		{name: "the same", store: "s3://state", earlier: began},
		{name: "a journal of an earlier release", store: "s3://state/"},
		{name: "a load balancer and a launch template that could not be read", store: "s3://state", earlier: began, change: func(o *cloud.Observation) {
			o.LoadBalancers, o.Groups[0].Template = nil, cloud.Template{}
		}},
		{name: "a store whose URL kOps rewrites", store: "do://state"},
		{name: "another account", store: "s3://state", earlier: began, want: "began in AWS account 111111111111, and these credentials are for 222222222222", change: func(o *cloud.Observation) {
			o.LoadBalancers[0].ID = strings.Replace(o.LoadBalancers[0].ID, "111111111111", "222222222222", 1)
		}},
		{name: "a cluster of the same name without an NLB", store: "s3://state", earlier: began, want: "has launch template lt-9 and not lt-1", change: func(o *cloud.Observation) {
			o.LoadBalancers, o.Groups[0].Template.ID = nil, "lt-9"
		}},
		{name: "an account without the cluster", store: "s3://state", want: "has no instance group", change: func(o *cloud.Observation) { o.Groups = nil }},
		{name: "another bucket", store: "s3://staging", want: "pass --state s3://state"},
		{name: "a local copy of the store", store: "file:///tmp/copy", want: "pass --state s3://state"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := Cluster{Name: atlas, Cloud: observation(), PreviousIdentity: tt.earlier}
			if tt.change != nil {
				tt.change(c.Cloud)
			}
			wantMismatch(t, c.VerifyCloud(tt.store), tt.want)
		})
	}
}

// wantMismatch checks for a mismatch with a text, or for no error if that is empty.
func wantMismatch(t *testing.T, err error, text string) {
	t.Helper()
	if text == "" && err != nil || text != "" && (!errors.As(err, new(*MismatchError)) || !strings.Contains(err.Error(), text)) {
		t.Fatalf("error %v; want %q", err, text)
	}
}
