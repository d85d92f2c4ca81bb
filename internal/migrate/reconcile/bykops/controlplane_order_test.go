package bykops

import (
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestTheFirstAddressInTheHostsFileIsReplacedLast(t *testing.T) {
	ready := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
	at := func(addr string, node *corev1.Node) member {
		return member{Instance: cloud.Instance{Addr: netip.MustParseAddr(addr)}, node: node}
	}
	members := []member{at("172.20.128.4", ready), at("172.20.10.9", nil), at("172.20.64.4", ready), at("172.20.9.4", ready)}
	slices.SortStableFunc(members, replaceSooner)
	var got []string
	for _, m := range members {
		got = append(got, m.Addr.String())
	}
	// protokube sorts text, so 128 comes before 64 and 9.
	if want := []string{"172.20.10.9", "172.20.9.4", "172.20.64.4", "172.20.128.4"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
