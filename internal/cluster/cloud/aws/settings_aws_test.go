//go:build kops

package aws_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// handiwork is a cluster with a worker to which a test attaches things.
type handiwork struct {
	*awstest.Cluster
	t      *testing.T
	url    string
	worker ec2types.Instance
}

func newHandiwork(t *testing.T, workers int) *handiwork {
	h := &handiwork{t: t, url: awstest.Start(t)}
	h.Cluster = awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	nodes := awstest.UserData{Group: "nodes", Role: "Node"}
	h.AddGroup(awstest.UserData{Group: "control-plane-a", Role: "ControlPlane"}, 1)
	h.AddGroup(nodes, workers)

	out, err := h.EC2.DescribeInstances(t.Context(), &ec2.DescribeInstancesInput{InstanceIds: h.InstanceIDs(nodes)[:1]})
	h.check(out, err)
	h.worker = out.Reservations[0].Instances[0]

	return h
}

func (h *handiwork) check(_ any, err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// read returns the settings that a provider finds through an endpoint, each with its doubt.
func (h *handiwork) read(endpoint string) (texts []string, gaps []cloud.SettingGap) {
	p, err := aws.New(h.t.Context(), aws.Config{Cluster: h.Cluster.Cluster, Endpoint: endpoint})
	h.check(p, err)

	settings, gaps := p.InstanceSettings(h.t.Context(), []netip.Prefix{netip.MustParsePrefix("100.64.0.0/10")})
	for _, s := range settings {
		texts = append(texts, strings.TrimSuffix(s.Text+": "+s.Doubt, ": "))
	}

	return texts, gaps
}

func (h *handiwork) want(texts ...string) {
	h.t.Helper()
	got, gaps := h.read(h.url)
	if diff := cmp.Diff(slices.Sorted(slices.Values(texts)), slices.Sorted(slices.Values(got))); diff != "" || len(gaps) > 0 {
		h.t.Errorf("gaps %v; (-want +got):\n%s", gaps, diff)
	}
}

// addTargetGroup registers a target with a new target group that has a tag and a listener.
func (h *handiwork) addTargetGroup(name, tag string, target elbv2types.TargetDescription) (arn string) {
	ctx, kind := h.t.Context(), elbv2types.TargetTypeEnumIp
	if strings.HasPrefix(*target.Id, "i-") {
		kind = elbv2types.TargetTypeEnumInstance
	}

	group, err := h.ELBv2.CreateTargetGroup(ctx, &elbv2.CreateTargetGroupInput{
		Name: &name, Protocol: elbv2types.ProtocolEnumTcp, Port: new(int32(30080)), VpcId: &h.VPC, TargetType: kind,
		Tags: []elbv2types.Tag{{Key: &tag, Value: new("shop/web")}},
	})
	h.check(group, err)
	arn = *group.TargetGroups[0].TargetGroupArn

	lb, err := h.ELBv2.CreateLoadBalancer(ctx, &elbv2.CreateLoadBalancerInput{Name: &name, Type: elbv2types.LoadBalancerTypeEnumNetwork, Subnets: []string{h.Subnet}})
	h.check(lb, err)
	h.check(h.ELBv2.CreateListener(ctx, &elbv2.CreateListenerInput{
		LoadBalancerArn: lb.LoadBalancers[0].LoadBalancerArn, Protocol: elbv2types.ProtocolEnumTcp, Port: new(int32(80)),
		DefaultActions: []elbv2types.Action{{Type: elbv2types.ActionTypeEnumForward, TargetGroupArn: &arn}},
	}))
	h.check(h.ELBv2.RegisterTargets(ctx, &elbv2.RegisterTargetsInput{TargetGroupArn: &arn, Targets: []elbv2types.TargetDescription{target}}))

	return arn
}

func (h *handiwork) addClassic(name, tag string) {
	h.AddClassic(name, name)
	h.check(h.ELB.AddTags(h.t.Context(), &elb.AddTagsInput{LoadBalancerNames: []string{name}, Tags: []elbtypes.Tag{{Key: &tag, Value: new("shop/web")}}}))
	h.check(h.ELB.RegisterInstancesWithLoadBalancer(h.t.Context(), &elb.RegisterInstancesWithLoadBalancerInput{
		LoadBalancerName: &name, Instances: []elbtypes.Instance{{InstanceId: h.worker.InstanceId}},
	}))
}

func (h *handiwork) tag(id *string, key string) {
	h.check(h.EC2.CreateTags(h.t.Context(), &ec2.CreateTagsInput{Resources: []string{*id}, Tags: []ec2types.Tag{{Key: &key, Value: new("owned")}}}))
}

func (h *handiwork) attachVolume(device, tag string) string {
	volume, err := h.EC2.CreateVolume(h.t.Context(), &ec2.CreateVolumeInput{AvailabilityZone: new(awstest.Region + "a"), Size: new(int32(5))})
	h.check(volume, err)
	h.tag(volume.VolumeId, tag)
	h.check(h.EC2.AttachVolume(h.t.Context(), &ec2.AttachVolumeInput{VolumeId: volume.VolumeId, InstanceId: h.worker.InstanceId, Device: &device}))

	return *volume.VolumeId
}

func (h *handiwork) attachInterface(description string) string {
	out, err := h.EC2.CreateNetworkInterface(h.t.Context(), &ec2.CreateNetworkInterfaceInput{SubnetId: &h.Subnet, Description: &description, PrivateIpAddress: new("10.9.1.1")})
	h.check(out, err)
	id := out.NetworkInterface.NetworkInterfaceId
	h.check(h.EC2.AttachNetworkInterface(h.t.Context(), &ec2.AttachNetworkInterfaceInput{NetworkInterfaceId: id, InstanceId: h.worker.InstanceId, DeviceIndex: new(int32(1))}))
	h.check(h.EC2.AssignPrivateIpAddresses(h.t.Context(), &ec2.AssignPrivateIpAddressesInput{
		NetworkInterfaceId: h.worker.NetworkInterfaces[0].NetworkInterfaceId, PrivateIpAddresses: []string{"10.9.1.2"},
	}))

	return *id
}

func (h *handiwork) addRoute(destination, tag string) string {
	out, err := h.EC2.CreateRouteTable(h.t.Context(), &ec2.CreateRouteTableInput{VpcId: &h.VPC})
	h.check(out, err)
	table := out.RouteTable.RouteTableId
	h.tag(table, tag)
	h.check(h.EC2.CreateRoute(h.t.Context(), &ec2.CreateRouteInput{RouteTableId: table, DestinationCidrBlock: &destination, InstanceId: h.worker.InstanceId}))

	return *table
}

// addRecords creates the A record shop.example.com for the worker, and a TXT record of external-dns.
func (h *handiwork) addRecords(owner string) {
	cfg, err := config.LoadDefaultConfig(h.t.Context())
	h.check(cfg, err)
	dns := route53.NewFromConfig(cfg)
	zone, err := dns.CreateHostedZone(h.t.Context(), &route53.CreateHostedZoneInput{Name: new("example.com"), CallerReference: new("1")})
	h.check(zone, err)

	create := func(name string, kind dnstypes.RRType, value string) dnstypes.Change {
		set := &dnstypes.ResourceRecordSet{Name: &name, Type: kind, TTL: new(int64(60)), ResourceRecords: []dnstypes.ResourceRecord{{Value: &value}}}
		return dnstypes.Change{Action: dnstypes.ChangeActionCreate, ResourceRecordSet: set}
	}
	changes := []dnstypes.Change{
		create("shop.example.com", dnstypes.RRTypeA, *h.worker.PrivateIpAddress),
		create(owner, dnstypes.RRTypeTxt, `"heritage=external-dns,external-dns/owner=lyra"`),
	}
	h.check(dns.ChangeResourceRecordSets(h.t.Context(), &route53.ChangeResourceRecordSetsInput{HostedZoneId: zone.HostedZone.Id, ChangeBatch: &dnstypes.ChangeBatch{Changes: changes}}))
}

func TestAWSFindsWhatWasAttachedToAnInstance(t *testing.T) {
	h := newHandiwork(t, 2)
	ctx, id := t.Context(), h.worker.InstanceId
	h.want()

	h.addTargetGroup("shop", "team", elbv2types.TargetDescription{Id: id})
	h.addTargetGroup("admin", "team", elbv2types.TargetDescription{Id: id, Port: new(int32(9000))})
	h.addTargetGroup("mail", "team", elbv2types.TargetDescription{Id: h.worker.PrivateIpAddress})
	h.addClassic("legacy", "team")
	h.addRecords("a-myshop.example.com")
	h.tag(id, "backup")
	volume, eni := h.attachVolume("/dev/sdf", "team"), h.attachInterface("licence")
	vpn, peered := h.addRoute("10.8.0.0/16", "kubernetes.io/cluster/lyra.k8s.local"), h.addRoute("100.96.1.0/24", "team")

	group := h.SecurityGroups["api-elb"]
	h.check(h.EC2.ModifyInstanceAttribute(ctx, &ec2.ModifyInstanceAttributeInput{InstanceId: id, Groups: []string{h.SecurityGroups["nodes"], group}}))
	h.check(h.EC2.ModifyInstanceAttribute(ctx, &ec2.ModifyInstanceAttributeInput{InstanceId: id, InstanceType: &ec2types.AttributeValue{Value: new("m5.2xlarge")}}))
	h.check(h.EC2.ModifyInstanceAttribute(ctx, &ec2.ModifyInstanceAttributeInput{InstanceId: id, SourceDestCheck: &ec2types.AttributeBooleanValue{Value: new(false)}}))
	h.check(h.ASG.SetInstanceProtection(ctx, &autoscaling.SetInstanceProtectionInput{
		AutoScalingGroupName: new("nodes.lyra.k8s.local"), InstanceIds: []string{*id}, ProtectedFromScaleIn: new(true),
	}))

	address, err := h.EC2.AllocateAddress(ctx, &ec2.AllocateAddressInput{Domain: ec2types.DomainTypeVpc})
	h.check(address, err)
	h.check(h.EC2.AssociateAddress(ctx, &ec2.AssociateAddressInput{AllocationId: address.AllocationId, InstanceId: id}))

	h.want(
		"target group shop", "target group admin, on port 9000", "target group mail, by IP address", "Classic Load Balancer legacy",
		"DNS record shop.example.com", "tag backup", "volume "+volume+" at /dev/sdf", "network interface "+eni+" (10.9.1.1)",
		"secondary address 10.9.1.2", "route to 10.8.0.0/16 in "+vpn, "route to 100.96.1.0/24 in "+peered,
		"security group api-elb.lyra.k8s.local ("+group+")", "instance type m5.2xlarge instead of m5.large", "source/destination check off",
		"protection from scale-in", "Elastic IP "+*address.PublicIp,
	)
}

func TestAWSLeavesOutWhatControllersAttachToAnInstance(t *testing.T) {
	h := newHandiwork(t, 2)
	worker := elbv2types.TargetDescription{Id: h.worker.InstanceId}

	h.addTargetGroup("service", "kubernetes.io/service-name", worker)
	h.addTargetGroup("ingress", "elbv2.k8s.aws/cluster", worker)
	h.addClassic("service", "kubernetes.io/service-name")
	h.check(h.ASG.AttachLoadBalancerTargetGroups(t.Context(), &autoscaling.AttachLoadBalancerTargetGroupsInput{
		AutoScalingGroupName: new("nodes.lyra.k8s.local"), TargetGroupARNs: []string{h.addTargetGroup("attached", "team", worker)},
	}))

	h.attachVolume("/dev/xvdaa", "ebs.csi.aws.com/cluster")
	h.attachVolume("/dev/xvdba", "kubernetes.io/created-for/pv/name")
	h.attachVolume("/dev/xvdu", "k8s.io/etcd/main")
	h.attachInterface("aws-K8S-" + *h.worker.InstanceId)
	h.addRoute("100.96.1.0/24", "kubernetes.io/cluster/lyra.k8s.local")
	h.addRecords("txt-a-shop.example.com")
	h.tag(h.worker.InstanceId, "kops.k8s.io/detached-from-asg")

	h.want()
}

// proxy counts the requests to the emulator, and denies those of Route 53.
func (h *handiwork) proxy(requests *atomic.Int32) string {
	emulator, err := url.Parse(h.url)
	h.check(emulator, err)

	forward := httputil.NewSingleHostReverseProxy(emulator)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Header.Get("Amz-Sdk-Request"), "attempt=1;") { // a busy machine may lose a response
			requests.Add(1)
		}
		if strings.Contains(r.URL.Path, "hostedzone") {
			http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	h.t.Cleanup(server.Close)

	return server.URL
}

func TestAWSReadsTheSettingsOfAnyNumberOfInstancesWithTheSameRequests(t *testing.T) {
	var few, many atomic.Int32
	for workers, requests := range map[int]*atomic.Int32{1: &few, 20: &many} {
		h := newHandiwork(t, workers)
		h.addTargetGroup("shop", "team", elbv2types.TargetDescription{Id: h.worker.InstanceId})

		texts, gaps := h.read(h.proxy(requests))
		if !slices.Equal(texts, []string{"target group shop"}) || len(gaps) != 1 || !errors.Is(gaps[0].Err, cloud.ErrDenied) {
			t.Errorf("without Route 53, Muster finds %q with the gaps %v", texts, gaps)
		}
	}

	if few.Load() == 0 || few.Load() != many.Load() {
		t.Errorf("%d requests for one worker, and %d for 20", few.Load(), many.Load())
	}
}
