package aws

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// managerOf returns what launched an instance in place of an Auto Scaling group, by the tags that it adds; empty if none says.
func managerOf(tags map[string]string) string {
	for key := range tags {
		switch {
		case key == "karpenter.sh/nodepool", key == "karpenter.sh/provisioner-name": // the second before Karpenter 0.32
			return cloud.ManagerKarpenter
		case strings.HasPrefix(key, "spotinst:"):
			return "Spot by NetApp (Spotinst)"
		case strings.HasPrefix(key, "sigs.k8s.io/cluster-api-provider-aws/"):
			return "Cluster API"
		}
	}
	return ""
}

// bootCache holds the boot configurations of Karpenter's instances. User-data cannot change while an instance runs.
type bootCache struct {
	mu   sync.Mutex
	byID map[string]*cloud.BootConfig
}

// readKarpenterBoots sets the boot configuration of Karpenter's instances from their own user-data. Their launch templates
// cannot tell: Karpenter deletes each soon after its last use.
func (l *lookup) readKarpenterBoots(ctx context.Context, groups []*group) {
	l.boots.mu.Lock()
	known := l.boots.byID
	l.boots.mu.Unlock()

	var all []*machine
	for _, g := range groups {
		for n := range g.machines {
			if m := &g.machines[n]; g.ID == "" && m.Manager == cloud.ManagerKarpenter {
				m.from, m.Version, m.Boot = templateRef{}, "", known[m.ID]
				g.profile = m.profile
				all = append(all, m)
			}
		}
	}
	forEach(all, func(m *machine) {
		var err error
		if m.Boot == nil {
			m.Boot, err = l.readInstanceBootConfig(ctx, m.ID)
		}
		if err != nil && !errors.Is(err, cloud.ErrNotFound) { // it has just been launched or terminated
			l.addGap(cloud.GapUserData, m.group, err)
		}
	})

	current := make(map[string]*cloud.BootConfig, len(all))
	for _, m := range all {
		current[m.ID] = m.Boot
	}
	l.boots.mu.Lock()
	defer l.boots.mu.Unlock()
	l.boots.byID = current
}

func (l *lookup) readInstanceBootConfig(ctx context.Context, id string) (*cloud.BootConfig, error) {
	in := &ec2.DescribeInstanceAttributeInput{InstanceId: &id, Attribute: ec2types.InstanceAttributeNameUserData}
	out, err := call(ctx, &l.recorder, describeInstanceAttribute, id, l.ec2.DescribeInstanceAttribute, in)
	if err != nil {
		return nil, err
	}
	var encoded string
	if out.UserData != nil {
		encoded = aws.ToString(out.UserData.Value)
	}
	_, boot, err := readUserData(encoded)
	return boot, wrap(err, "instance %s", id)
}
