package kops

import "testing"

func TestLacksEtcd(t *testing.T) {
	for _, tt := range []struct {
		kops, etcd string
		want       bool
	}{
		{"1.34.0", "3.5.23", false},
		{"1.34.0", "3.5.31", true},
		{"1.35.1", "3.6.6", false},
		{"1.35.1", "3.6.11", false},
		{"1.35.1", "3.6.12", true},
		{"1.35.2", "3.6.12", false},
		{"1.36.2", "3.6.16", true},
		{"1.36.3", "3.6.16", false},
		{"1.36.3", "3.5.36", true},
		{"1.36.99", "3.6.17", false},
	} {
		if got := LacksEtcd(tt.kops, tt.etcd); got != tt.want {
			t.Errorf("LacksEtcd(%s, %s) = %t", tt.kops, tt.etcd, got)
		}
	}
}

func TestTheMemberOfMainWithTheLowestNameLeads(t *testing.T) {
	spec := specWith(t, `etcdClusters: [{name: events, etcdMembers: [{name: a, instanceGroup: other}]},
		{name: main, etcdMembers: [{name: c, instanceGroup: first}, {name: b, instanceGroup: second}, {name: d, instanceGroup: third}]}]`, "")
	if got := spec.GroupOfEtcdManagerLeader(); got != "second" {
		t.Errorf("got %q", got)
	}
}
