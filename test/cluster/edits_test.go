//go:build kops && full

package cluster

import "strings"

// An edit is a change that somebody has made by hand, beside the spec.
type edit struct {
	// task is kOps's type of the resource, and what says what was changed.
	task, what string
	// make and read are calls; see [setup.call]. An edit that removes something has no read.
	make []string
	read string
	// holds matches the answer to read for as long as the edit is in place.
	holds string
	// values are what Muster has to say if an update would undo the edit. It is empty if none does.
	values []string
}

func tagged(task, resource string) edit {
	return edit{
		task, "a tag", []string{"ec2 CreateTags ResourceId.1={" + resource + "} Tag.1.Key=owner Tag.1.Value=shop"},
		"ec2 DescribeTags Filter.1.Name=resource-id Filter.1.Value.1={" + resource + "}", "<value>shop<", nil,
	}
}

// taggedWorkers tags the workers' Auto Scaling group. said is how Muster has to show the tag.
func taggedWorkers(what, key, value, said string) edit {
	const tag = " Tags.member.1."
	return edit{
		"AutoscalingGroup", what, []string{
			"autoscaling CreateOrUpdateTags" + tag + "ResourceId=" + workersName + tag + "ResourceType=auto-scaling-group" + tag + "PropagateAtLaunch=true" +
				tag + "Key=" + key + tag + "Value=" + value,
		},
		readWorkers, "<Value>" + strings.NewReplacer("%20", " ", "%0A", "\n", ">", "&gt;").Replace(value) + "<", []string{said},
	}
}

const (
	workersName  = "nodes-us-east-1a.prod.k8s.local"
	nodesRole    = "nodes.prod.k8s.local"
	rule443      = "GroupId={security-group/api-elb.prod.k8s.local} IpPermissions.1.IpProtocol=tcp IpPermissions.1.FromPort=443 IpPermissions.1.ToPort=443 IpPermissions.1.IpRanges.1.CidrIp="
	thumbprint   = "0123456789abcdef0123456789abcdef01234567"
	etcdManifest = "manifests/etcd/main-control-plane-us-east-1a.yaml"
	uploads      = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::shop-uploads/*"}]}`
	readWorkers  = "autoscaling DescribeAutoScalingGroups AutoScalingGroupNames.member.1=" + workersName
	readNodesSG  = "ec2 DescribeSecurityGroups GroupId.1={security-group/nodes.prod.k8s.local}"
)

// editsOfAnyCluster are for the resources that kOps's default cluster has.
var editsOfAnyCluster = []edit{
	tagged("VPC", "vpc/prod.k8s.local"),
	tagged("DHCPOptions", "dhcp-options/prod.k8s.local"),
	tagged("InternetGateway", "internet-gateway/prod.k8s.local"),
	tagged("Subnet", "subnet/us-east-1a.prod.k8s.local"),
	{
		"SSHKey", "a tag", []string{"ec2 CreateTags ResourceId.1={key} Tag.1.Key=team Tag.1.Value=keys"},
		"ec2 DescribeKeyPairs", ">keys<", nil,
	},
	{
		"VPC", "DNS hostnames off", []string{"ec2 ModifyVpcAttribute VpcId={vpc/prod.k8s.local} EnableDnsHostnames.Value=false"},
		"ec2 DescribeVpcAttribute VpcId={vpc/prod.k8s.local} Attribute=enableDnsHostnames", "<value>false<", []string{"EnableDNSHostnames: false -> true"},
	},
	{
		"VPCDHCPOptionsAssociation", "other DHCP options", []string{
			"ec2 CreateDhcpOptions DhcpConfiguration.1.Key=domain-name DhcpConfiguration.1.Value.1=corp.example " + named("dhcp-options", "corp"),
			"ec2 AssociateDhcpOptions VpcId={vpc/prod.k8s.local} DhcpOptionsId={dhcp-options/corp}",
		},
		"ec2 DescribeVpcs VpcId.1={vpc/prod.k8s.local}", "{dhcp-options/corp}", []string{"{dhcp-options/corp} -> prod.k8s.local"},
	},
	{
		"VPCAmazonIPv6CIDRBlock", "the block removed", []string{"ec2 DisassociateVpcCidrBlock AssociationId={ipv6}"},
		"ec2 DescribeVpcs VpcId.1={vpc/prod.k8s.local}", "<state>disassociat", []string{"VPCAmazonIPv6CIDRBlock/AmazonIPv6", "create it"},
	},
	{
		"RouteTable", "another route", []string{"ec2 CreateRoute RouteTableId={route-table/prod.k8s.local} DestinationCidrBlock=10.9.0.0/16 GatewayId={internet-gateway/prod.k8s.local}"},
		"ec2 DescribeRouteTables", "10.9.0.0/16", nil,
	},
	{
		"Route", "the IPv6 route deleted", []string{"ec2 DeleteRoute RouteTableId={route-table/prod.k8s.local} DestinationIpv6CidrBlock=::/0"},
		"", "", []string{"Route/::/0", "IPv6CIDR ::/0"},
	},
	{
		"RouteTableAssociation", "another route table", []string{
			"ec2 CreateRouteTable VpcId={vpc/prod.k8s.local} " + named("route-table", "firewall"),
			"ec2 ReplaceRouteTableAssociation AssociationId={association} RouteTableId={route-table/firewall}",
		},
		"ec2 DescribeRouteTables RouteTableId.1={route-table/firewall}", "<subnetId>", []string{"RouteTableAssociation/", "create it"},
	},
	{
		"SecurityGroup", "another port", []string{
			"ec2 AuthorizeSecurityGroupIngress GroupId={security-group/nodes.prod.k8s.local} IpProtocol=tcp FromPort=9100 ToPort=9100 CidrIp=10.8.0.0/16",
		},
		readNodesSG, "10.8.0.0/16", nil,
	},
	{
		"SecurityGroupRule", "the API narrowed", []string{"ec2 RevokeSecurityGroupIngress " + rule443 + "0.0.0.0/0", "ec2 AuthorizeSecurityGroupIngress " + rule443 + "198.51.100.0/24"},
		"ec2 DescribeSecurityGroups GroupId.1={security-group/api-elb.prod.k8s.local}", `<toPort>443</toPort>\s*<groups ?/?>\s*(</groups>)?\s*<ipRanges>\s*<item>\s*<cidrIp>198.51.100.0/24</cidrIp>\s*</item>\s*</ipRanges>`,
		[]string{"tcp port 443 from 0.0.0.0/0, where it admits 198.51.100.0/24 today"},
	},
	{
		"EBSVolume", "etcd's volume enlarged", []string{"ec2 ModifyVolume VolumeId={volume/a.etcd-main.prod.k8s.local} Size=50"},
		"ec2 DescribeVolumes VolumeId.1={volume/a.etcd-main.prod.k8s.local}", "<size>50<", []string{"SizeGB: 50 -> 20"},
	},
	{
		"LaunchTemplate", "a larger instance type", []string{
			"ec2 CreateLaunchTemplateVersion LaunchTemplateName=" + workersName + " SourceVersion=1 LaunchTemplateData.InstanceType=m5.2xlarge",
		},
		"ec2 DescribeLaunchTemplateVersions LaunchTemplateName=" + workersName + " LaunchTemplateVersion.1=$Latest", "m5.2xlarge", []string{"InstanceType: m5.2xlarge -> m5.large"},
	},
	{
		"AutoscalingGroup", "a larger maximum", []string{"autoscaling UpdateAutoScalingGroup AutoScalingGroupName=" + workersName + " MaxSize=9"},
		readWorkers, "<MaxSize>9<", []string{"MaxSize: 9 -> 1"},
	},
	taggedWorkers("a tag", "team", "checkout", "team: checkout"),
	taggedWorkers("a tag with a comma", "Owner", "Platform,%20Payments", "Owner: Platform, Payments"),
	taggedWorkers("a tag with an arrow", "flow", "staging%20->%20production", "flow: staging -> production"),
	taggedWorkers("a tag with a line break", "Description", "first%0Asecond", `Description: first\nsecond`),
	{
		"AutoscalingGroup", "another Classic Load Balancer", []string{
			"elb CreateLoadBalancer LoadBalancerName=shop Subnets.member.1={subnet/us-east-1a.prod.k8s.local}" +
				" Listeners.member.1.Protocol=TCP Listeners.member.1.LoadBalancerPort=80 Listeners.member.1.InstancePort=30080",
			"autoscaling AttachLoadBalancers AutoScalingGroupName=" + workersName + " LoadBalancerNames.member.1=shop",
		},
		readWorkers, "<member>shop<", []string{"LoadBalancers: shop -> nothing"},
	},
	{
		"AutoscalingGroup", "a suspended process", []string{"autoscaling SuspendProcesses AutoScalingGroupName=" + workersName + " ScalingProcesses.member.1=AZRebalance"},
		readWorkers, "AZRebalance", []string{"SuspendProcesses: AZRebalance -> nothing"},
	},
	{
		"AutoscalingLifecycleHook", "a longer timeout", []string{
			"autoscaling PutLifecycleHook AutoScalingGroupName=" + workersName +
				" LifecycleHookName=nodes-us-east-1a-NTHLifecycleHook LifecycleTransition=autoscaling:EC2_INSTANCE_TERMINATING DefaultResult=CONTINUE HeartbeatTimeout=900",
		},
		"autoscaling DescribeLifecycleHooks AutoScalingGroupName=" + workersName, "<HeartbeatTimeout>900<", []string{"HeartbeatTimeout: 900 -> 300"},
	},
	{
		"WarmPool", "a pool of two", []string{"autoscaling PutWarmPool AutoScalingGroupName=" + workersName + " MinSize=2"},
		"autoscaling DescribeWarmPool AutoScalingGroupName=" + workersName, "<MinSize>2<", []string{"WarmPool/", "MinSize: 2 ->"},
	},
	{"IAMRole", "longer sessions", []string{"iam UpdateRole RoleName=" + nodesRole + " MaxSessionDuration=7200"}, "iam GetRole RoleName=" + nodesRole, "7200", nil},
	{
		"IAMRole", "a permissions boundary", []string{
			"iam CreatePolicy PolicyName=boundary PolicyDocument=" + `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`,
			"iam PutRolePermissionsBoundary RoleName=" + nodesRole + " PermissionsBoundary=arn:aws:iam::123456789012:policy/boundary",
		},
		"iam GetRole RoleName=" + nodesRole, "policy/boundary", nil,
	},
	{
		"IAMRolePolicy", "an attached policy", []string{
			"iam CreatePolicy PolicyName=shop-uploads PolicyDocument=" + uploads,
			"iam AttachRolePolicy RoleName=" + nodesRole + " PolicyArn=arn:aws:iam::123456789012:policy/shop-uploads",
		},
		"iam ListAttachedRolePolicies RoleName=" + nodesRole, "shop-uploads", []string{"policy/shop-uploads -> nothing"},
	},
	{
		"IAMRolePolicy", "another inline policy", []string{"iam PutRolePolicy RoleName=" + nodesRole + " PolicyName=uploads PolicyDocument=" + uploads},
		"iam ListRolePolicies RoleName=" + nodesRole, ">uploads<", nil,
	},
	{
		"IAMRolePolicy", "a statement beside the spec's", []string{
			"iam PutRolePolicy RoleName=" + nodesRole + " PolicyName=additional." + nodesRole + " PolicyDocument=" + strings.Replace(uploads, "shop-uploads", "shop-reports", 1),
		},
		"iam GetRolePolicy RoleName=" + nodesRole + " PolicyName=additional." + nodesRole, "shop-reports", []string{"s3:PutObject on arn:aws:s3:::shop-reports/* -> nothing"},
	},
	{
		"IAMInstanceProfile", "a tag", []string{"iam TagInstanceProfile InstanceProfileName=" + nodesRole + " Tags.member.1.Key=owner Tags.member.1.Value=shop"},
		"iam GetInstanceProfile InstanceProfileName=" + nodesRole, ">shop<", []string{"IAMInstanceProfile/" + nodesRole, "owner: shop -> nothing"},
	},
	{
		"IAMInstanceProfileRole", "the role removed and added again", []string{
			"iam RemoveRoleFromInstanceProfile InstanceProfileName=" + nodesRole + " RoleName=" + nodesRole,
			"iam AddRoleToInstanceProfile InstanceProfileName=" + nodesRole + " RoleName=" + nodesRole,
		},
		"iam GetInstanceProfile InstanceProfileName=" + nodesRole, "<RoleName>" + nodesRole, nil,
	},
	{
		"NetworkLoadBalancerListener", "a tag", []string{"elasticloadbalancing AddTags ResourceArns.member.1={listener} Tags.member.1.Key=owner Tags.member.1.Value=shop"},
		"elasticloadbalancing DescribeTags ResourceArns.member.1={listener}", ">shop<", nil,
	},
	{
		"TargetGroup", "a longer deregistration delay", []string{
			"elasticloadbalancing ModifyTargetGroupAttributes TargetGroupArn={targets} Attributes.member.1.Key=deregistration_delay.timeout_seconds Attributes.member.1.Value=35",
		},
		"elasticloadbalancing DescribeTargetGroupAttributes TargetGroupArn={targets}", "<Value>35<", []string{"timeout_seconds: 35 -> deregistration_delay.timeout_seconds: 30"},
	},
	{
		"SQS", "a longer retention", []string{`sqs SetQueueAttributes {"QueueUrl":"prod-k8s-local-nth","Attributes":{"MessageRetentionPeriod":"3600","Policy":{queue-policy}}}`},
		`sqs GetQueueAttributes {"QueueUrl":"prod-k8s-local-nth","AttributeNames":["All"]}`, `"3600"`, nil,
	},
	{
		"EventBridgeRule", "a rule disabled", []string{`events DisableRule {"Name":"prod.k8s.local-SpotInterruption"}`},
		`events DescribeRule {"Name":"prod.k8s.local-SpotInterruption"}`, "DISABLED", nil,
	},
	{
		"EventBridgeTarget", "another target", []string{
			`events PutTargets {"Rule":"prod.k8s.local-InstanceStateChange","Targets":[{"Id":"2","Arn":"arn:aws:sqs:us-east-1:123456789012:audit"}]}`,
		},
		`events ListTargetsByRule {"Rule":"prod.k8s.local-InstanceStateChange"}`, ":audit", nil,
	},
	{"ManagedFile", "more CPU for etcd", []string{"store " + etcdManifest + " 200m 750m"}, "store " + etcdManifest, "750m", []string{`"cpu: 750m" -> "cpu: 200m"`}},
	{"Keypair", "a second keypair", []string{"kops create keypair service-account"}, "kops get keypairs service-account", `(?s)service-account.*\nservice-account`, []string{"nodeupconfig-"}},
	{"Secret", "an encryption configuration", []string{"kops create secret encryptionconfig --filename=/dev/null"}, "kops get secrets", "encryptionconfig", nil},
}

// editsOfTheAPIsNLB are for the default cluster.
var editsOfTheAPIsNLB = []edit{
	{
		"NetworkLoadBalancer", "cross-zone load balancing on", []string{
			"elasticloadbalancing ModifyLoadBalancerAttributes LoadBalancerArn={balancer} Attributes.member.1.Key=load_balancing.cross_zone.enabled Attributes.member.1.Value=true",
		},
		"elasticloadbalancing DescribeLoadBalancerAttributes LoadBalancerArn={balancer}", `cross_zone.enabled</Key>\s*<Value>true`, []string{"CrossZoneLoadBalancing: true -> false"},
	},
	{
		"NetworkLoadBalancer", "another security group", []string{
			"ec2 CreateSecurityGroup GroupName=office GroupDescription=office VpcId={vpc/prod.k8s.local} " + named("security-group", "office"),
			"elasticloadbalancing SetSecurityGroups LoadBalancerArn={balancer} SecurityGroups.member.1={security-group/api-elb.prod.k8s.local} SecurityGroups.member.2={security-group/office}",
		},
		"elasticloadbalancing DescribeLoadBalancers", "{security-group/office}", []string{"SecurityGroups: {security-group/office} -> nothing"},
	},
}

// editsOfTheLoadedCluster are for the resources that only that one has. Its API has a Classic Load Balancer, and its bastion an NLB.
var editsOfTheLoadedCluster = []edit{
	{
		"ClassicLoadBalancer", "a health check by TCP", []string{
			"elb ConfigureHealthCheck LoadBalancerName={classic} HealthCheck.Target=TCP:443 HealthCheck.Interval=10 HealthCheck.Timeout=5" +
				" HealthCheck.HealthyThreshold=2 HealthCheck.UnhealthyThreshold=2",
		},
		"elb DescribeLoadBalancers LoadBalancerNames.member.1={classic}", "TCP:443", []string{`"Target":"TCP:443"`, `"Target":"SSL:443"`},
	},
	{
		"NetworkLoadBalancer", "a tag", []string{"elasticloadbalancing AddTags ResourceArns.member.1={balancer} Tags.member.1.Key=owner Tags.member.1.Value=ops"},
		"elasticloadbalancing DescribeTags ResourceArns.member.1={balancer}", ">ops<", []string{"owner: ops -> nothing"},
	},
	tagged("NatGateway", "natgateway/us-east-1a.prod.k8s.local"),
	tagged("ElasticIP", "elastic-ip/us-east-1a.prod.k8s.local"),
	{
		"IAMInstanceProfileRole", "the bastion's role removed", []string{
			"iam RemoveRoleFromInstanceProfile InstanceProfileName=bastions.prod.k8s.local RoleName=bastions.prod.k8s.local",
		},
		"", "", []string{"IAMInstanceProfileRole/bastions.prod.k8s.local"},
	},
	{
		"IAMOIDCProvider", "another thumbprint", []string{
			"iam UpdateOpenIDConnectProviderThumbprint OpenIDConnectProviderArn={provider} ThumbprintList.member.1=" + thumbprint,
		},
		"iam GetOpenIDConnectProvider OpenIDConnectProviderArn={provider}", thumbprint, []string{"Thumbprints: " + thumbprint + " ->"},
	},
}

// named returns the parameters that give a new resource of EC2 a name.
func named(resourceType, name string) string {
	return "TagSpecification.1.ResourceType=" + resourceType + " TagSpecification.1.Tag.1.Key=Name TagSpecification.1.Tag.1.Value=" + name
}
