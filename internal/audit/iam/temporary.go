package iam

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// TemporaryPolicy returns the permissions that a node of kOps 1.35 in a gossip cluster needs to boot, and that a later release no longer grants.
func TemporaryPolicy(spec *cluster.Cluster, seen *cloud.Observation, role cluster.Role, release kops.Release) (string, error) {
	state := ""
	for _, g := range seen.Groups {
		state = cmp.Or(g.Template.Boot.StateStore(), state)
		for _, i := range g.Instances {
			state = cmp.Or(i.Boot.StateStore(), state)
		}
	}
	if state == "" {
		return "", errors.New("no launch template contains the location of the state store")
	}
	before := Terms{Role: role, DNSMode: cluster.Gossip, Release: kops.LastGossipOnlyRelease, Cluster: spec.Name, Partition: PartitionOfCluster(spec, seen.Roles), State: state}
	after := before
	after.DNSMode, after.Release = cluster.None, release
	kept := Needs(after)
	needs := slices.DeleteFunc(Needs(before), func(n Need) bool {
		return n.Caller != "nodeup" && n.Caller != "etcd-manager" && !n.Boot || slices.ContainsFunc(kept, func(k Need) bool { return k.Name == n.Name })
	})
	document, err := JSON(PolicyOf(needs))
	return string(document), err
}

// MaxInlineSize bounds the sum of the [Size] of a role's inline policies (IAM User Guide, "IAM and AWS STS quotas").
const MaxInlineSize = 10240

// Size returns the number of a policy's characters, without white space.
func Size(document string) int { return len([]rune(strings.Join(strings.Fields(document), ""))) }
