package awstest

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// LoadSample empties the emulated AWS, which is at url, loads a sample cluster into it, and returns the sample. Resources get
// new IDs, and all instances are launched from the latest launch template version.
func LoadSample(t testing.TB, url, name string) *fixture.Cluster {
	t.Helper()
	sample := fixture.Sample(t, name)
	Reset(t, url)
	load(t, url, sample)
	return sample
}

// loader creates the resources of a sample.
type loader struct {
	t      testing.TB
	sample *fixture.Cluster
	config aws.Config
	ec2    *ec2.Client
	ids    map[string]string // new IDs by the sample's; for target groups, ARNs by name
}

func load(t testing.TB, url string, sample *fixture.Cluster) {
	t.Helper()
	cfg, err := config.LoadDefaultConfig(t.Context(), config.WithBaseEndpoint(url))
	must(t, err)
	l := loader{t: t, sample: sample, config: cfg, ec2: ec2.NewFromConfig(cfg), ids: map[string]string{}}
	l.createNetwork()
	l.createSecurityGroups()
	l.createRoles()
	l.createLoadBalancers()
	l.createClassicLoadBalancers()
	l.replaceInterfaces()
	l.createLaunchTemplates()
	l.createAutoScalingGroups()
	l.createEtcdVolumes()
	l.createStateStore()
}

func (l loader) createNetwork() {
	vpc, err := l.ec2.CreateVpc(l.t.Context(), &ec2.CreateVpcInput{
		CidrBlock: &l.sample.VPC.CIDR, TagSpecifications: l.tagSpecifications(ec2types.ResourceTypeVpc, l.sample.VPC.Tags),
	})
	must(l.t, err)
	l.ids[l.sample.VPC.ID] = *vpc.Vpc.VpcId
	for _, s := range l.sample.Subnets {
		out, err := l.ec2.CreateSubnet(l.t.Context(), &ec2.CreateSubnetInput{
			VpcId: l.vpc(), CidrBlock: &s.CIDR, AvailabilityZone: &s.Zone, TagSpecifications: l.tagSpecifications(ec2types.ResourceTypeSubnet, s.Tags),
		})
		must(l.t, err)
		l.ids[s.ID] = *out.Subnet.SubnetId
	}
}

func (l loader) createSecurityGroups() {
	for _, g := range l.sample.SecurityGroups {
		out, err := l.ec2.CreateSecurityGroup(l.t.Context(), &ec2.CreateSecurityGroupInput{
			GroupName: &g.Name, Description: &g.Name, VpcId: l.vpc(), TagSpecifications: l.tagSpecifications(ec2types.ResourceTypeSecurityGroup, g.Tags),
		})
		must(l.t, err)
		l.ids[g.ID] = *out.GroupId
	}
	for _, g := range l.sample.SecurityGroups {
		rules := convert[[]ec2types.IpPermission](l.t, g.Ingress)
		for i, rule := range rules {
			if *rule.IpProtocol == "-1" {
				rules[i].FromPort, rules[i].ToPort = nil, nil
			}
			for _, pair := range rule.UserIdGroupPairs {
				*pair.GroupId = l.ids[*pair.GroupId]
			}
		}
		_, err := l.ec2.AuthorizeSecurityGroupIngress(l.t.Context(), &ec2.AuthorizeSecurityGroupIngressInput{GroupId: new(l.ids[g.ID]), IpPermissions: rules})
		must(l.t, err)
	}
}

func (l loader) createRoles() {
	ctx, api := l.t.Context(), iam.NewFromConfig(l.config)
	for _, r := range l.sample.Roles {
		_, err := api.CreateRole(ctx, &iam.CreateRoleInput{
			RoleName: &r.Name, AssumeRolePolicyDocument: new(string(r.Trust)), Tags: tagList[iamtypes.Tag](l.t, r.Tags),
		})
		must(l.t, err)
		for name, policy := range r.Inline {
			_, err = api.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: &r.Name, PolicyName: &name, PolicyDocument: new(string(policy))})
			must(l.t, err)
		}
		_, err = api.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{InstanceProfileName: &r.Name})
		must(l.t, err)
		_, err = api.AddRoleToInstanceProfile(ctx, &iam.AddRoleToInstanceProfileInput{InstanceProfileName: &r.Name, RoleName: &r.Name})
		must(l.t, err)
	}
}

func (l loader) createLoadBalancers() {
	ctx, api := l.t.Context(), elbv2.NewFromConfig(l.config)
	for _, g := range l.sample.TargetGroups {
		in := &elbv2.CreateTargetGroupInput{
			Name: &g.Name, Protocol: elbv2types.ProtocolEnum(g.Protocol), Port: new(int32(g.Port)), VpcId: l.vpc(),
			TargetType: elbv2types.TargetTypeEnumInstance, HealthCheckProtocol: elbv2types.ProtocolEnum(g.HealthCheckProtocol),
			Tags: tagList[elbv2types.Tag](l.t, g.Tags),
		}
		if g.HealthCheckPath != "" {
			in.HealthCheckPath = &g.HealthCheckPath
		}
		out, err := api.CreateTargetGroup(ctx, in)
		must(l.t, err)
		l.ids[g.Name] = *out.TargetGroups[0].TargetGroupArn
	}
	for _, lb := range l.sample.LoadBalancers {
		out, err := api.CreateLoadBalancer(ctx, &elbv2.CreateLoadBalancerInput{
			Name: &lb.Name, Type: elbv2types.LoadBalancerTypeEnum(lb.Type), Scheme: elbv2types.LoadBalancerSchemeEnum(lb.Scheme),
			Subnets: l.newIDs(lb.Subnets), SecurityGroups: l.newIDs(lb.SecurityGroups), Tags: tagList[elbv2types.Tag](l.t, lb.Tags),
		})
		must(l.t, err)
		for _, listener := range lb.Listeners {
			_, err := api.CreateListener(ctx, &elbv2.CreateListenerInput{
				LoadBalancerArn: out.LoadBalancers[0].LoadBalancerArn, Protocol: elbv2types.ProtocolEnum(listener.Protocol), Port: new(int32(listener.Port)),
				DefaultActions: []elbv2types.Action{{Type: elbv2types.ActionTypeEnumForward, TargetGroupArn: new(l.ids[listener.TargetGroup])}},
			})
			must(l.t, err)
		}
	}
}

func (l loader) createClassicLoadBalancers() {
	for _, lb := range l.sample.ClassicLoadBalancers {
		_, err := elb.NewFromConfig(l.config).CreateLoadBalancer(l.t.Context(), &elb.CreateLoadBalancerInput{
			LoadBalancerName: &lb.Name, Scheme: &lb.Scheme, Listeners: convert[[]elbtypes.Listener](l.t, lb.Listeners),
			Subnets: l.newIDs(lb.Subnets), SecurityGroups: l.newIDs(lb.SecurityGroups), Tags: tagList[elbtypes.Tag](l.t, lb.Tags),
		})
		must(l.t, err)
	}
}

// replaceInterfaces gives the NLB the sample's network interfaces, in place of any that the emulator created with it.
func (l loader) replaceInterfaces() {
	ctx := l.t.Context()
	existing, err := l.ec2.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{
		Filters: []ec2types.Filter{{Name: new("vpc-id"), Values: []string{*l.vpc()}}},
	})
	must(l.t, err)
	for _, i := range existing.NetworkInterfaces {
		_, err := l.ec2.DeleteNetworkInterface(ctx, &ec2.DeleteNetworkInterfaceInput{NetworkInterfaceId: i.NetworkInterfaceId})
		must(l.t, err)
	}
	for _, i := range l.sample.LoadBalancerInterfaces {
		_, err := l.ec2.CreateNetworkInterface(ctx, &ec2.CreateNetworkInterfaceInput{
			SubnetId: new(l.ids[i.Subnet]), Description: &i.Description, PrivateIpAddress: new(i.IP.String()),
		})
		must(l.t, err)
	}
}

func (l loader) createLaunchTemplates() {
	for _, lt := range l.sample.LaunchTemplates {
		data := convert[ec2types.RequestLaunchTemplateData](l.t, lt.Data)
		data.UserData = new(base64.StdEncoding.EncodeToString([]byte(lt.UserData)))
		for i, network := range data.NetworkInterfaces {
			data.NetworkInterfaces[i].Groups = l.newIDs(network.Groups)
		}
		_, err := l.ec2.CreateLaunchTemplate(l.t.Context(), &ec2.CreateLaunchTemplateInput{
			LaunchTemplateName: &lt.Name, LaunchTemplateData: &data, TagSpecifications: l.tagSpecifications(ec2types.ResourceTypeLaunchTemplate, lt.Tags),
		})
		must(l.t, err)
	}
}

func (l loader) createAutoScalingGroups() {
	for _, g := range l.sample.AutoScalingGroups {
		tags := tagList[asgtypes.Tag](l.t, g.Tags)
		for i := range tags {
			tags[i].ResourceId, tags[i].ResourceType, tags[i].PropagateAtLaunch = &g.Name, new("auto-scaling-group"), new(true)
		}
		_, err := autoscaling.NewFromConfig(l.config).CreateAutoScalingGroup(l.t.Context(), &autoscaling.CreateAutoScalingGroupInput{
			AutoScalingGroupName: &g.Name, MinSize: new(int32(g.Min)), MaxSize: new(int32(g.Max)), DesiredCapacity: new(int32(g.Desired)),
			LaunchTemplate:    &asgtypes.LaunchTemplateSpecification{LaunchTemplateName: &g.LaunchTemplate, Version: new("$Latest")},
			VPCZoneIdentifier: new(strings.Join(l.newIDs(g.Subnets), ",")),
			TargetGroupARNs:   l.newIDs(g.TargetGroups), LoadBalancerNames: g.ClassicLoadBalancers, Tags: tags,
		})
		must(l.t, err)
	}
}

func (l loader) createStateStore() {
	api, bucket := s3.NewFromConfig(l.config), &l.sample.Store.Bucket
	_, err := api.CreateBucket(l.t.Context(), &s3.CreateBucketInput{Bucket: bucket})
	must(l.t, err)
	for key, text := range l.sample.Store.Objects {
		_, err := api.PutObject(l.t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: strings.NewReader(text)})
		must(l.t, err)
	}
}

func (l loader) vpc() *string { return new(l.ids[l.sample.VPC.ID]) }

func (l loader) newIDs(old []string) (ids []string) {
	for _, id := range old {
		ids = append(ids, l.ids[id])
	}
	return ids
}

func (l loader) tagSpecifications(kind ec2types.ResourceType, tags map[string]string) []ec2types.TagSpecification {
	return []ec2types.TagSpecification{{ResourceType: kind, Tags: tagList[ec2types.Tag](l.t, tags)}}
}

// tagList returns tags in the type that a service's SDK has for them.
func tagList[Tag any](t testing.TB, tags map[string]string) []Tag {
	var list []ec2types.Tag
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, ec2types.Tag{Key: &key, Value: new(tags[key])})
	}
	return convert[[]Tag](t, list)
}

// convert copies a value into a type whose fields have the same names.
func convert[To any](t testing.TB, from any) (to To) {
	data, err := json.Marshal(from)
	must(t, err)
	must(t, json.Unmarshal(data, &to))
	return to
}
