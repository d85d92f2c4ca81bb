//go:build kops

package aws_test

import (
	"errors"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

func TestAWSReservesOneAddressAGroup(t *testing.T) {
	awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	w.AddGroup(controlPlane, 1)
	instance := ids(observe(t, w.Cluster).Groups[0])[0]
	var got []cloud.Reservation
	for _, group := range []string{"a", "b", "a"} {
		r, err := operate(t, w.Cluster).Reserve(t.Context(), group, instance)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, r)
	}
	if got[0] != got[2] || !got[1].Addr.Less(got[0].Addr) || got[0].Partition != "aws" || got[0].Region != "us-east-1" {
		t.Errorf("for a, b and a again: %v", got)
	}
	if _, err := operate(t, "other.k8s.local").Reserve(t.Context(), "a", instance); !errors.Is(err, cloud.ErrUsage) {
		t.Errorf("beside another cluster's instance: %v", err)
	}
}
