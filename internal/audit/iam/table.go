package iam

import (
	"slices"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// The tables list what nodes need, release by release: what kOps grants (pkg/model/iam/iam_builder.go of each release
// line, 1.30 to 1.37), minus what no component that it installs calls. Line numbers in comments refer to v1.36.2,
// unless they name another version. A worker needs no permission to identify itself to kops-controller: anybody may
// call sts:GetCallerIdentity.

var (
	everything = []string{"*"}
	gossip     = []cluster.DNSMode{cluster.Gossip}
	hosted     = []cluster.DNSMode{cluster.Public, cluster.Private}

	workers    = []cluster.Role{cluster.RoleNode}
	control    = []cluster.Role{cluster.RoleControlPlane}
	apiServers = []cluster.Role{cluster.RoleAPIServer}
	withAPI    = []cluster.Role{cluster.RoleControlPlane, cluster.RoleAPIServer} // nodes that run an API server
	allNodes   = []cluster.Role{cluster.RoleNode, cluster.RoleControlPlane, cluster.RoleAPIServer}
)

const (
	resourceTag = "aws:ResourceTag/KubernetesCluster"
	requestTag  = "aws:RequestTag/KubernetesCluster"

	stateBucket = "arn:{partition}:s3:::{state-bucket}"
)

func equals(conditionKey string, values ...string) policy.Condition {
	return policy.Condition{Operator: "StringEquals", Key: conditionKey, Values: values}
}

// hasClusterTag matches resources with the cluster's tag, and requestsClusterTag those that are created with it.
var (
	hasClusterTag      = []policy.Condition{equals(resourceTag, "{cluster}")}
	requestsClusterTag = []policy.Condition{equals(requestTag, "{cluster}")}
)

// rows has all tables. The first row that matches an action explains it.
var rows = slices.Concat(unusedRows, bootRows, storeRows, keyRows, networkRows, registryRows, addOnRows, balancerRows, []row{floatingIPRow})

var regionsNeed = Need{
	Name: "ListRegions", Caller: "nodeup", Actions: []string{"ec2:DescribeRegions"}, Resources: everything,
	Why: "looks for the state store in each region if its bucket belongs to another account",
}

// bootRows are the permissions that nodes need to boot (lines 402-405, 460-468, 855-902).
var bootRows = []row{
	{roles: []cluster.Role{cluster.RoleNode, cluster.RoleAPIServer}, dnsModes: gossip, need: Need{
		Name: "FindSeeds", Boot: true, Caller: "protokube", Actions: []string{"ec2:DescribeInstances"}, Resources: everything,
		Why: "looks itself up and lists the cluster's instances as gossip seeds; without it a booting node finds no gossip peers",
	}},
	{roles: workers, dnsModes: gossip, need: Need{
		Name: "ReadOwnConfiguration", Boot: true, Caller: "nodeup", Actions: []string{"s3:GetObject"},
		Resources: []string{"arn:{partition}:s3:::{state}/cluster-completed.spec", "arn:{partition}:s3:::{state}/igconfig/node/*"},
		Why:       "reads its configuration from the state store; without it a new node does not boot",
	}},
	{roles: workers, dnsModes: gossip, need: Need{
		Name: "LocateStateStore", Caller: "nodeup", Actions: []string{"s3:GetBucketLocation", "s3:ListBucket"}, Resources: []string{stateBucket},
		Why: "finds the bucket's region, and tells a missing object from a forbidden one",
	}},
	// upup/pkg/fi/nodeup/command.go:613 of v1.35.2: a refusal ends nodeup, at each boot. 1.36 does not ask.
	{roles: allNodes, releases: kops.OldNodeup, need: Need{
		Name: "SeedRandomness", Boot: true, Caller: "nodeup", Actions: []string{"kms:GenerateRandom"}, Resources: everything,
		Why: "seeds the random number generator; without it nodeup of kOps up to 1.35 stops and the node does not join",
	}},
	// util/pkg/vfs/s3context.go:292 of v1.35.2.
	// kOps 1.36 makes no gossip clusters: those that it has come from 1.35 with their workers, which run nodeup at each boot.
	{roles: workers, dnsModes: gossip, releases: kops.After(kops.OldNodeup), need: Need{
		Name: "BootOlderWorkers", Older: true, Caller: "nodeup of kOps 1.35", Actions: []string{"ec2:DescribeRegions", "kms:GenerateRandom"}, Resources: everything,
		Why: "seeds the random number generator and looks for the state store; without it a worker of kOps 1.35 does not boot",
	}},
	{roles: workers, dnsModes: gossip, releases: kops.OldNodeup, need: regionsNeed},
	{roles: apiServers, releases: kops.OldNodeup, need: regionsNeed},
	{roles: allNodes, releases: kops.NodeupPermissionsOf136, need: Need{
		Name: "MachineType", Boot: true, Caller: "nodeup", Actions: []string{"ec2:DescribeInstanceTypes"}, Resources: everything,
		Why: "looks up the limits of its instance type before it starts the kubelet; kOps 1.37 needs this only for some features",
	}},
	// nodeup/pkg/model/kubelet.go:711 and upup/pkg/fi/nodeup/command.go; line 863 of 1.37's iam_builder.go.
	{roles: allNodes, releases: kops.After(kops.NodeupPermissionsOf136), with: []Feature{AmazonVPC, CiliumENI, Nvidia}, need: Need{
		Name: "MachineType", Boot: true, Caller: "nodeup", Actions: []string{"ec2:DescribeInstanceTypes"}, Resources: everything,
		Why: "looks up the pod limit and the GPU of its instance type",
	}},
	{roles: allNodes, with: []Feature{IPv6}, need: Need{
		Name: "TakePrefix", Boot: true, Caller: "nodeup", Actions: []string{"ec2:AssignIpv6Addresses"}, Resources: everything,
		Why: "assigns the IPv6 prefix for the node's pods",
	}},
	{roles: control, with: []Feature{IPv6}, need: Need{
		Name: "KnowPrefixes", Caller: "kops-controller", Actions: []string{"ec2:DescribeNetworkInterfaces"}, Resources: everything,
		Why: "tells Kubernetes each node's IPv6 prefix; without it pods of new nodes get no addresses",
	}},
	warmRow(workers, WarmPools, []string{"autoscaling:CompleteLifecycleAction"}, hasClusterTag),
	warmRow(workers, WarmPools, []string{"autoscaling:DescribeLifecycleHooks"}, nil),
	warmRow(apiServers, WarmServers, []string{"autoscaling:CompleteLifecycleAction"}, hasClusterTag),
	warmRow(apiServers, WarmServers, []string{"autoscaling:DescribeLifecycleHooks"}, nil),

	{roles: control, need: Need{
		Name: "MountEtcdVolumes", Boot: true, Caller: "etcd-manager", Actions: []string{"ec2:AttachVolume"}, Resources: everything,
		Conditions: []policy.Condition{equals(resourceTag, "{cluster}"), equals("aws:ResourceTag/k8s.io/role/master", "1")},
		Why:        "attaches etcd's volumes; without it a control-plane node has no etcd",
	}},
	{roles: control, need: Need{
		Name: "KnowNodesAndVolumes", Boot: true, Caller: "kops-controller, etcd-manager, protokube",
		Actions: []string{"ec2:DescribeInstances", "ec2:DescribeVolumes"}, Resources: everything,
		Why: "verifies that a joining worker belongs to the cluster, and finds etcd's volumes and gossip seeds",
	}},
	// etcd-manager v3.0.20260707: vendor/k8s.io/kops/util/pkg/vfs/s3context.go:318 is its only call.
	{roles: control, releases: kops.NodeupPermissionsOf136, need: Need{
		Name: "KnowRegion", Caller: "etcd-manager", Actions: []string{"ec2:DescribeRegions"}, Resources: everything,
		Why: "looks for the backup bucket in each region if the bucket belongs to another account",
	}},
}

// warmRow returns the permission table's entry for nodeup's warm pool lifecycle hook, needed if the spec has f.
func warmRow(roles []cluster.Role, f Feature, actions []string, conditions []policy.Condition) row {
	name := "KnowWarmPoolHook"
	if conditions != nil {
		name = "LeaveWarmPool"
	}
	return row{roles: roles, with: []Feature{f}, need: Need{
		Name: name, Boot: true, Caller: "nodeup", Actions: actions, Resources: everything, Conditions: conditions,
		Why: "reports that a warm pool instance is ready; without it the lifecycle hook times out and the instance is terminated",
	}}
}

// storeRows are the stores of nodes with an API server (lines 553-716, 738-743).
var storeRows = []row{
	{roles: withAPI, need: Need{
		Name: "ReadStateStore", Boot: true, Caller: "nodeup, kops-controller", Actions: []string{"s3:Get*"}, Resources: []string{"arn:{partition}:s3:::{state}/*"},
		Why: "reads the configuration, the private keys, and the node configurations of workers",
	}},
	{roles: control, need: Need{
		Name: "KeepEtcdBackups", Caller: "etcd-manager",
		Actions:   []string{"s3:DeleteObject", "s3:DeleteObjectVersion", "s3:GetObject", "s3:PutObject"},
		Resources: []string{"arn:{partition}:s3:::{etcd}/*"},
		Why:       "writes and expires etcd's backups, and reads the etcd cluster's size from the backup store",
	}},
	{roles: control, need: Need{
		Name: "LocateStores", Caller: "nodeup, etcd-manager",
		Actions:   []string{"s3:GetBucketLocation", "s3:GetEncryptionConfiguration", "s3:ListBucket", "s3:ListBucketVersions"},
		Resources: []string{stateBucket, "arn:{partition}:s3:::{etcd-bucket}"},
		Why:       "lists the buckets, and looks up their regions and encryption settings",
	}},
	{roles: apiServers, need: Need{
		Name: "LocateStateStore", Caller: "nodeup", Actions: []string{"s3:GetBucketLocation", "s3:ListBucket"}, Resources: []string{stateBucket},
		Why: "finds the bucket's region, and tells a missing object from a forbidden one",
	}},
}

// dataKeys are the uses of a key.
var dataKeys = []string{"kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey*", "kms:ReEncrypt*"}

// keyRows are the keys of encrypted volumes and buckets (lines 1240-1299; kmsAWSResourceGrant of 1.37's).
var keyRows = []row{
	{roles: withAPI, releases: kops.UnconditionalKMSUse, need: Need{
		Name: "UseKeys", Caller: "etcd-manager, EBS CSI driver, kube-apiserver", Actions: dataKeys, Resources: everything,
		Why: "uses encrypted volumes and buckets, and Secrets that a KMS plugin encrypts; without it etcd does not start on encrypted volumes",
	}},
	{roles: withAPI, releases: kops.After(kops.UnconditionalKMSUse), need: Need{
		Name: "UseKeysThroughServices", Caller: "etcd-manager, EBS CSI driver", Actions: dataKeys, Resources: everything,
		Conditions: throughServices,
		Why:        "uses encrypted volumes and buckets through EC2 and S3; without it etcd does not start on encrypted volumes",
	}},
	{roles: withAPI, releases: kops.After(kops.UnconditionalKMSUse), with: []Feature{Encryption}, need: Need{
		Name: "UseKeysDirectly", Boot: true, Caller: "kube-apiserver's KMS plugin", Actions: dataKeys, Resources: everything,
		Why: "encrypts and decrypts Secrets; without it the API server cannot read them",
	}},
	{roles: withAPI, releases: kops.UnconditionalKMSGrants, need: Need{
		Name: "LendKeys", Caller: "etcd-manager, EBS CSI driver", Actions: []string{"kms:CreateGrant", "kms:DescribeKey"}, Resources: everything,
		Why: "lets EC2 use the keys of encrypted volumes",
	}},
	{roles: withAPI, releases: kops.After(kops.UnconditionalKMSGrants), need: Need{
		Name: "LendKeys", Caller: "etcd-manager, EBS CSI driver", Actions: []string{"kms:CreateGrant"}, Resources: everything,
		Conditions: []policy.Condition{{Operator: "Bool", Key: "kms:GrantIsForAWSResource", Values: []string{"true"}}},
		Why:        "lets EC2 use the keys of encrypted volumes",
	}},
	{roles: withAPI, releases: kops.After(kops.UnconditionalKMSGrants), need: Need{
		Name: "KnowKeys", Caller: "etcd-manager, EBS CSI driver", Actions: []string{"kms:DescribeKey"}, Resources: everything,
		Conditions: throughServices, Why: "lets EC2 look up the keys of encrypted volumes",
	}},
	{roles: withAPI, releases: kops.After(kops.UnconditionalKMSGrants), with: []Feature{Encryption}, need: Need{
		Name: "KnowKeysDirectly", Caller: "kube-apiserver's KMS plugin", Actions: []string{"kms:DescribeKey"}, Resources: everything,
		Why: "looks up the key that Secrets are encrypted with",
	}},
}

var throughServices = []policy.Condition{{Operator: "StringLike", Key: "kms:ViaService", Values: []string{"ec2.{region}.amazonaws.com", "s3.*.amazonaws.com"}}}

// unusedRows are what kOps grants and nothing that it installs calls.
var unusedRows = []row{
	// Removed from 1.36 as unused.
	{roles: allNodes, unused: true, need: Need{
		Why: "kOps up to 1.35 grants it, and nothing that it installs calls it", Resources: everything,
		Actions: []string{"iam:GetServerCertificate", "iam:ListServerCertificates"},
	}},
	{roles: allNodes, unused: true, need: Need{
		Why: "kOps up to 1.35 grants it for nodes of kOps 1.28 and older", Resources: everything,
		Actions: []string{"autoscaling:DescribeAutoScalingInstances"},
	}},
	{roles: allNodes, unused: true, need: Need{
		Why: "allows listing every instance in the account; workers need it only for gossip and for some CNIs", Resources: everything,
		Actions: []string{"ec2:DescribeInstances"},
	}},
	{roles: allNodes, unused: true, need: Need{
		Why: "kOps up to 1.35 grants it to all nodes; only those that read the state store use it", Resources: everything,
		Actions: []string{"ec2:DescribeRegions"},
	}},
	// util/pkg/vfs: only writes reach s3context.go:249, and only deletions s3fs.go:187.
	{roles: []cluster.Role{cluster.RoleNode, cluster.RoleAPIServer}, unused: true, need: Need{
		Why: "needed only to write to the state store or to delete old object versions", Resources: []string{stateBucket},
		Actions: []string{"s3:GetEncryptionConfiguration", "s3:ListBucketVersions"},
	}},
	// Up to 1.34 and 1.35.1 workers with hosted DNS have it (line 460 of v1.30.4).
	{roles: workers, unused: true, need: Need{
		Why: "nodes that use kops-controller do not read the state store", Resources: []string{stateBucket},
		Actions: []string{"s3:GetBucketLocation", "s3:ListBucket"},
	}},
	{roles: workers, unused: true, need: Need{
		Why: "nodes that get their configuration from kops-controller do not read the state store", Actions: []string{"s3:Get*"},
		Resources: []string{"arn:{partition}:s3:::{state}/cluster-completed.spec", "arn:{partition}:s3:::{state}/igconfig/node/*"},
	}},
}
