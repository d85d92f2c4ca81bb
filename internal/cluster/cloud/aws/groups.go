package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// AWS's own tags of an instance: its Auto Scaling group, removed when it is detached, and the launch template that it was
// launched from.
const (
	tagScalingGroup    = "aws:autoscaling:groupName"
	tagTemplateID      = "aws:ec2launchtemplate:id"
	tagTemplateVersion = "aws:ec2launchtemplate:version"
)

// group is an instance group while it is being read.
type group struct {
	cloud.Group
	// from and version are the launch template of the next instance; version is a number, $Latest or $Default.
	from    templateRef
	version string
	profile string   // instance profile of the next instance
	sgs     []string // its security groups
	// machines become Instances in resolveGroup.
	machines []machine
	// targets and classics are the attached target groups and classic load balancers.
	targets  []string
	classics []string
	// scaling is the Auto Scaling group as AWS has described it; nil if there is none.
	scaling *asgtypes.AutoScalingGroup
}

// machine is an instance while it is being read.
type machine struct {
	cloud.Instance
	from    templateRef // launched from
	profile string
	sgs     []string
	group   string // kOps's name
	role    cluster.Role
	asg     string // Auto Scaling group, also of a warm pool
	// described is the instance as EC2 has described it; nil if only Auto Scaling has.
	described *ec2types.Instance
}

// listGroupsWithInstances returns the groups with their instances, sorted by name. It fails if both lists cannot be read or are empty.
func (l *lookup) listGroupsWithInstances(ctx context.Context) ([]*group, error) {
	// In this order, an instance that no group lists is newer than the list of groups. In the other order it could have
	// terminated since, and would count as running.
	groups, groupErr := l.scalingGroups(ctx)
	machines, ecErr := l.liveMachines(ctx)
	switch {
	case groupErr != nil && ecErr != nil:
		return nil, groupErr
	case groupErr != nil:
		l.addGap(cloud.GapScalingGroups, "", groupErr)
	case ecErr != nil:
		l.addGap(cloud.GapInstances, "", ecErr)
	case len(groups) == 0 && len(machines) == 0:
		return nil, fmt.Errorf("no Auto Scaling group and no instance is tagged %s=%s; is the region right? %w", tagCluster, l.cluster, cloud.ErrNotFound)
	default:
		markTerminated(groups, machines)
	}
	return l.assignToGroups(groups, machines), nil
}

// markTerminated corrects the state of the instances that Auto Scaling is terminating, and that EC2 no longer has. A group lists such an
// instance until its lifecycle hook is completed or times out.
func markTerminated(groups []*group, live []machine) {
	exists := make(map[string]bool, len(live))
	for _, m := range live {
		exists[m.ID] = true
	}
	for _, g := range groups {
		for n, m := range g.machines {
			if strings.HasPrefix(m.State, "terminating") && !exists[m.ID] {
				g.machines[n].State = string(ec2types.InstanceStateNameTerminated)
			}
		}
	}
}

func (l *lookup) scalingGroups(ctx context.Context) ([]*group, error) {
	in := &autoscaling.DescribeAutoScalingGroupsInput{
		MaxRecords: aws.Int32(100),
		Filters:    []asgtypes.Filter{{Name: aws.String("tag:" + tagCluster), Values: []string{l.cluster}}},
	}
	var groups, warm []*group
	for {
		out, err := call(ctx, &l.recorder, describeGroups, tagCluster+"="+l.cluster, l.autoscaling.DescribeAutoScalingGroups, in)
		if err != nil {
			return nil, err
		}
		for _, g := range out.AutoScalingGroups {
			groups = append(groups, l.groupFromASG(g))
			if g.WarmPoolConfiguration != nil {
				warm = append(warm, groups[len(groups)-1])
			}
		}
		if in.NextToken = out.NextToken; aws.ToString(in.NextToken) == "" {
			forEach(warm, func(g *group) { l.addWarmPoolInstances(ctx, g) })
			return groups, nil
		}
	}
}

// addWarmPoolInstances adds the instances that wait in a group's warm pool, which the group itself does not list.
func (l *lookup) addWarmPoolInstances(ctx context.Context, g *group) {
	in := &autoscaling.DescribeWarmPoolInput{AutoScalingGroupName: &g.ID}
	for {
		out, err := call(ctx, &l.recorder, describeWarmPool, g.ID, l.autoscaling.DescribeWarmPool, in)
		if errors.Is(err, cloud.ErrDenied) {
			err = fmt.Errorf("%w; %s", err, cloud.OperatorPolicyAdvice)
		}
		if err != nil {
			l.addGap(cloud.GapWarmPool, g.Name, err)
			return
		}
		for _, i := range out.Instances {
			g.machines = append(g.machines, machineFromASGInstance(i))
		}
		if in.NextToken = out.NextToken; aws.ToString(in.NextToken) == "" {
			return
		}
	}
}

func (l *lookup) groupFromASG(g asgtypes.AutoScalingGroup) *group {
	tags := make(map[string]string, len(g.Tags))
	for _, t := range g.Tags {
		tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	id := aws.ToString(g.AutoScalingGroupName)
	out := &group{
		Group: cloud.Group{
			Name:    tags[tagGroup],
			ID:      id,
			Role:    roleFromTags(tags),
			Min:     int(aws.ToInt32(g.MinSize)),
			Max:     int(aws.ToInt32(g.MaxSize)),
			Desired: int(aws.ToInt32(g.DesiredCapacity)),
			Zones:   slices.Sorted(slices.Values(g.AvailabilityZones)),
			Subnets: strings.Fields(strings.ReplaceAll(aws.ToString(g.VPCZoneIdentifier), ",", " ")),
			Tags:    tags, CapacityRebalance: g.CapacityRebalance, HealthCheckType: aws.ToString(g.HealthCheckType), Mixed: g.MixedInstancesPolicy != nil,
		},
		targets:  g.TargetGroupARNs,
		classics: g.LoadBalancerNames,
		scaling:  &g,
	}
	out.Name = cmp.Or(out.Name, strings.TrimSuffix(strings.TrimSuffix(id, "."+l.cluster), ".masters"))
	if was, enlarged := settingsBeforeEnlarging(g); enlarged {
		out.Enlarged, out.Desired, out.Max = true, int(was.desired), int(was.max)
	}
	var suspended []string
	for _, p := range g.SuspendedProcesses {
		suspended = append(suspended, aws.ToString(p.ProcessName))
	}
	out.Suspended = cloud.NeededProcesses(suspended, out.Role, len(out.targets)+len(out.classics) > 0)
	out.OnlyAPITargets = len(out.targets) > 0 && len(out.classics) == 0 && !slices.ContainsFunc(out.targets, l.isOtherTargetGroup)
	spec := g.LaunchTemplate
	if m := g.MixedInstancesPolicy; spec == nil && m != nil && m.LaunchTemplate != nil {
		spec = m.LaunchTemplate.LaunchTemplateSpecification
	}
	out.from, out.version = refOf(spec)
	out.FixedVersion = out.version != "" && !strings.HasPrefix(out.version, "$")
	out.HasBalancers = len(out.targets)+len(out.classics) > 0

	e := enlargementOf(g)
	if len(e.old) > 0 {
		out.Replacing, out.Min, out.Desired, out.Max = wholeIDs(g, e.old), int(e.min), int(e.desired), int(e.max)
	}
	doubled, active := e.counted(g), activeInstanceIDs(g)
	for _, i := range g.Instances {
		m := machineFromASGInstance(i)
		m.Detached = m.Detached || slices.Contains(doubled, shortID(m.ID)) && slices.Contains(active, m.ID)
		out.machines = append(out.machines, m)
	}
	return out
}

// machineFromASGInstance returns an instance as Auto Scaling lists it.
func machineFromASGInstance(i asgtypes.Instance) machine {
	from, version := refOf(i.LaunchTemplate)
	return machine{from: from, Instance: cloud.Instance{
		ID:       aws.ToString(i.InstanceId),
		Name:     aws.ToString(i.InstanceId), // kOps's nodes on AWS are named so
		Zone:     aws.ToString(i.AvailabilityZone),
		State:    strings.ToLower(string(i.LifecycleState)),
		Version:  version,
		Detached: isDetaching(i.LifecycleState),
	}}
}

// isDetaching reports whether an instance is leaving its group and will keep running. That takes as long as load
// balancers drain its connections ("Amazon EC2 Auto Scaling instance lifecycle").
func isDetaching(s asgtypes.LifecycleState) bool {
	return s == asgtypes.LifecycleStateDetaching || s == asgtypes.LifecycleStateDetached
}

// refOf returns the template and version of a specification; an empty version is the default one.
func refOf(spec *asgtypes.LaunchTemplateSpecification) (ref templateRef, version string) {
	if spec == nil {
		return templateRef{}, ""
	}
	version = cmp.Or(aws.ToString(spec.Version), "$Default")
	return templateRef{id: aws.ToString(spec.LaunchTemplateId), name: aws.ToString(spec.LaunchTemplateName)}, version
}

func roleFromTags(tags map[string]string) cluster.Role {
	for _, t := range []struct {
		tag  string
		role cluster.Role
	}{
		{tagControlPlane, cluster.RoleControlPlane},
		{tagMaster, cluster.RoleControlPlane},
		{tagAPIServer, cluster.RoleAPIServer},
		{tagBastion, cluster.RoleBastion},
		{tagNode, cluster.RoleNode},
	} {
		if _, ok := tags[t.tag]; ok {
			return t.role
		}
	}
	return ""
}

// liveMachines returns the cluster's instances that are not terminated, in a group or not.
func (l *lookup) liveMachines(ctx context.Context) ([]machine, error) {
	instances, err := l.instances(ctx, &l.recorder, tagCluster+"="+l.cluster,
		filter("instance-state-name", "pending", "running", "shutting-down", "stopping", "stopped"))
	if err != nil {
		return nil, err
	}
	return lists.Map(instances, machineFromEC2Instance), nil
}

func machineFromEC2Instance(i ec2types.Instance) machine {
	tags := tagsOf(i.Tags)
	m := machine{
		Instance: cloud.Instance{
			ID:          aws.ToString(i.InstanceId),
			Name:        aws.ToString(i.InstanceId),
			Addr:        privateAddr(i),
			FloatingIPs: floatingIPs(i, roleFromTags(tags)),
			Version:     tags[tagTemplateVersion],
			Manager:     managerOf(tags),
			Image:       aws.ToString(i.ImageId),
			Spot:        i.InstanceLifecycle == ec2types.InstanceLifecycleTypeSpot,
		},
		from:  templateRef{id: tags[tagTemplateID]},
		group: tags[tagGroup],
		role:  roleFromTags(tags),
		asg:   tags[tagScalingGroup],

		described: &i,
	}
	m.AddressCount = countAddresses(i)
	if i.State != nil {
		m.State = string(i.State.Name)
	}
	if i.Placement != nil {
		m.Zone = aws.ToString(i.Placement.AvailabilityZone)
	}
	if i.LaunchTime != nil {
		m.Launched = i.LaunchTime.UTC().Truncate(time.Second)
	}
	if i.IamInstanceProfile != nil {
		m.profile = profileName(aws.ToString(i.IamInstanceProfile.Arn))
	}
	for _, g := range i.SecurityGroups {
		m.sgs = append(m.sgs, aws.ToString(g.GroupId))
	}
	return m
}

// profileName is the last part of an instance profile's ARN, or the name itself.
func profileName(arn string) string { return arn[strings.LastIndex(arn, "/")+1:] }

// assignToGroups assigns instances to their groups, and sorts both. An instance that its group does not list is detached; one whose
// group does not exist, as Karpenter's, gets a group of its own.
func (l *lookup) assignToGroups(groups []*group, machines []machine) []*group {
	byName := map[string]*group{}
	listed := map[string]*machine{}
	detached := map[*group][]machine{} // separate, since listed points into the slices
	for _, g := range groups {
		byName[g.Name] = g
		for n := range g.machines {
			listed[g.machines[n].ID] = &g.machines[n]
		}
	}
	for _, m := range machines {
		if known, ok := listed[m.ID]; ok {
			// The tag of the launch takes precedence over what Auto Scaling reports.
			if m.Version == "" {
				m.Version, m.from = known.Version, known.from
			}
			// EC2 reports an instance as running while a lifecycle hook delays its termination (300 seconds in kOps's
			// groups), and does not know about warm pools.
			if strings.HasPrefix(known.State, "terminating") || strings.HasPrefix(known.State, "warmed") {
				m.State = known.State
			}
			m.Detached = known.Detached
			*known = m
		} else if m.State != "shutting-down" {
			name := cmp.Or(m.group, "(no group)")
			g, ok := byName[name]
			if !ok {
				g = &group{Group: cloud.Group{Name: name, Role: m.role}}
				byName[name] = g
				groups = append(groups, g)
			}
			// An instance of a warm pool still has its group's tag.
			m.Detached = g.ID != "" && m.asg == ""
			detached[g] = append(detached[g], m)
		}
	}
	for _, g := range groups {
		g.machines = append(g.machines, detached[g]...)
		slices.SortStableFunc(g.machines, func(a, b machine) int { return strings.Compare(a.ID, b.ID) })
	}
	slices.SortFunc(groups, func(a, b *group) int { return strings.Compare(a.Name, b.Name) })
	return groups
}

// resolveGroup adds to g what depends on launch templates: the next instance's boot configuration, and whether each
// instance is up to date.
func (l *lookup) resolveGroup(g *group, templates *templateSet) {
	next, err := templates.find(g.from, g.version)
	switch {
	case g.from.empty() && g.ID != "":
		err = errors.New("the Auto Scaling group has no launch template")
	case g.from.empty():
		err = errors.New("no Auto Scaling group of this name; cannot tell what launches its instances")
	}
	if err != nil {
		l.addGap(cloud.GapBoot, g.Name, err)
	} else {
		l.setLaunchTemplateFields(g, next)
	}
	for n := range g.machines {
		m := &g.machines[n]
		launchedWith, err := templates.find(m.from, m.Version)
		m.Generation = generationOf(next, launchedWith)
		if err == nil {
			m.Version = launchedWith.numberText()
			m.profile = cmp.Or(m.profile, launchedWith.profile)
		}
		if m.Generation == cloud.GenerationOld {
			m.Boot = launchedWith.boot
		} else if m.Boot != nil && g.Template.Boot != nil && !reflect.DeepEqual(m.Boot, g.Template.Boot) { // its version is gone
			m.Generation = cloud.GenerationOld
		} else if errors.Is(err, cloud.ErrNotFound) && m.isOfRevertedCopy(next) {
			m.Generation, m.Boot = cloud.GenerationNew, nil
		}
		g.Instances = append(g.Instances, m.Instance)
	}
	if g.Role == "" {
		l.addGap("role", g.Name, errors.New("neither a k8s.io/role/... tag nor the user data names the role"))
	}
}

// isOfRevertedCopy reports whether an instance, whose launch template version is deleted, was launched from a later version than next
// with the same boot configuration and AMI. A group can launch such an instance until [Operator.RevertTemplate] has ended.
func (m *machine) isOfRevertedCopy(next *version) bool {
	number, _ := strconv.ParseInt(m.Version, 10, 64) // 0 is no version
	return next != nil && m.from.id == next.template.id && number > next.number &&
		m.Boot != nil && reflect.DeepEqual(m.Boot, next.boot) && m.Image == next.image
}

// setLaunchTemplateFields fills in g from next, the launch template version that its new instances get.
func (l *lookup) setLaunchTemplateFields(g *group, next *version) {
	g.Template = cloud.Template{
		ID:      next.template.id,
		Version: next.numberText(),
		Hash:    next.hash,
		Content: next.content,
		Boot:    next.boot,
		Older:   next.template.countOlder(next.number),

		MachineType: next.machineType,
		Image:       next.image,
		NotOfKops:   next.notOfKops,
	}
	g.profile, g.sgs = next.profile, next.sgs
	if g.Role == "" && next.boot != nil {
		g.Role = next.boot.Role
	}
	// A bastion boots without kOps.
	if next.boot == nil && g.Role != cluster.RoleBastion {
		l.addGap(cloud.GapBoot, g.Name, fmt.Errorf("launch template %s version %d: %w", next.template.name, next.number, next.bootErr))
	}
	if b := next.boot; b != nil && b.Cluster != l.cluster {
		l.addGap(cloud.GapForeignBoot, g.Name, fmt.Errorf("launch template %s boots into cluster %q", next.template.name, b.Cluster))
		g.Template.Boot = nil
	}
}

// generationOf compares the template version of an instance with that of the next one, by content and not by number: kOps
// creates a new version even to restore an earlier content.
func generationOf(next, launchedWith *version) cloud.Generation {
	switch {
	case next == nil || launchedWith == nil:
		return cloud.GenerationUnknown
	case next == launchedWith:
		return cloud.GenerationNew
	case next.content == "" || launchedWith.content == "":
		return cloud.GenerationUnknown
	case next.content == launchedWith.content:
		return cloud.GenerationNew
	}
	return cloud.GenerationOld
}
