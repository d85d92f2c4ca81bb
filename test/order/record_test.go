//go:build linux && kops && record

package order

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/test/previews"
)

// An untouched cluster is one that only kOps has changed.
type untouched struct {
	variant
	// file is a manifest in testdata, which replaces that of the variant.
	file string
	// prepare creates what the spec refers to, and returns pairs of a word in the manifest and its replacement; may be nil.
	prepare func(*account) []string
	// laterEdit replaces the variant's edit for a second update; nil if there is none.
	laterEdit func(spec object, groups []object) []object
	// secret is the type of a secret that kOps needs before the first update; usually empty.
	secret string
	// hybridBy returns the kOps 1.36 that has made the cluster hybrid; nil if kOps 1.35 has last updated it.
	hybridBy func(*account) *kopsbin.Kops
}

// TestRecord writes the recordings of test/previews for AWS.
func TestRecord(t *testing.T) {
	emulator := startEmulator(t)
	all := slices.Concat(ordinaryClusters(), clustersWithLastingDifferences(), clustersOfOperators())
	for _, v := range variants() {
		if v.of == "" {
			v.of = v.name
		}
		v.name = "order-" + v.name
		all = append(all, untouched{variant: v})
	}
	for _, u := range all {
		t.Run(u.name, func(t *testing.T) {
			a := emptyAccount(t, emulator, u.release())
			old := u.lastKops(a)
			u.build(a, old)
			cmd := exec.CommandContext(t.Context(), filepath.Join(fixture.Env(t, "MUSTER_BIN"), "recordpreviews"),
				"-kops", a.kopsAfter.Path, "-old-kops", old.Path, "-refusal", u.refusal,
				previews.FileFor(t, u.name, a.kopsAfter.Path))
			cmd.Env = append(os.Environ(), "KOPS_STATE_STORE="+a.kops135.State, "KOPS_CLUSTER_NAME="+a.cluster)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}

// lastKops returns the kOps that last updates the cluster.
func (u untouched) lastKops(a *account) *kopsbin.Kops {
	if u.hybridBy == nil {
		return a.kops135
	}
	return u.hybridBy(a)
}

// build has kOps 1.35 create the cluster. last makes its last update.
func (u untouched) build(a *account, last *kopsbin.Kops) {
	var replacements []string
	if u.prepare != nil {
		replacements = u.prepare(a)
	}
	a.createCluster(u.readManifest(a.T, replacements))
	if u.secret != "" {
		a.run(a.kops135, "create", "secret", u.secret, "--name", a.cluster, "--filename", a.writeFile("secret.yaml", []byte("{}")))
	}
	a.updateAsOperator(a.kops135)
	if u.edit = u.laterEdit; u.edit != nil {
		_, manifest := u.readManifest(a.T, replacements)
		a.run(a.kops135, "replace", "--filename", a.writeFile("cluster.yaml", manifest))
		a.updateAsOperator(a.kops135)
	}
	if last != a.kops135 {
		a.updateAsOperator(last)
	}
}

func (u untouched) readManifest(t *testing.T, replacements []string) (name string, manifest []byte) {
	if u.file == "" {
		name, manifest = u.manifest(t)
	} else {
		var err error
		manifest, err = os.ReadFile(filepath.Join("testdata", u.file))
		must(t, err)
		name = decode(t, manifest)[0]["metadata"].(object)["name"].(string)
	}
	return name, []byte(strings.NewReplacer(replacements...).Replace(string(manifest)))
}

// ordinaryClusters returns the clusters that are recorded with every tested patch of kOps.
func ordinaryClusters() []untouched {
	const file = "default.yaml"
	replace := func(old, new string) func(*account) []string {
		return func(*account) []string { return []string{old, new} }
	}

	clusters := []untouched{
		{name: "ordinary-default", file: file},
		{name: "ordinary-calico", file: file, prepare: replace("cilium:\n      enableNodePort: true", "calico: {}")},
		{name: "ordinary-classic", file: file, prepare: replace("class: Network", "class: Classic")},
		{name: "ordinary-hybrid", file: file, hybridBy: func(a *account) *kopsbin.Kops { return a.kopsAfter }},
	}
	if os.Getenv("KOPS_PATCH") != "" { // otherwise it would be the same as ordinary-hybrid
		clusters = append(clusters, untouched{name: "ordinary-hybrid-of-pinned-patch", file: file, hybridBy: pinnedKops})
	}
	return clusters
}

// pinnedKops returns the kOps 1.36 that make has built.
func pinnedKops(a *account) *kopsbin.Kops {
	path := filepath.Join(fixture.Env(a.T, "MUSTER_BIN"), "kops-"+kops.MigrationRelease.String())
	k, err := kopsbin.FindRelease(a.Context(), path, a.kopsAfter.State, kops.MigrationRelease)
	must(a.T, err)
	return k
}

// clustersOfOperators returns clusters with the features that operators use, as their public manifests and reports show.
func clustersOfOperators() []untouched {
	all := []untouched{
		{name: "flatcar", of: smallestCluster, prepare: addFlatcarImage},
		{name: "operator-shop", file: "shop.yaml", prepare: addSharedNetwork, secret: "encryptionconfig"},
	}
	for name := range strings.FieldsSeq("bastion benchmarks internal irsa notebooks old-classic spot warm") {
		all = append(all, untouched{name: "operator-" + name, file: name + ".yaml"})
	}
	return all
}

const smallestCluster = "minimal_gossip"

// clustersWithLastingDifferences returns a cluster for each field that kOps lists after every update. The files are below
// v1.35.1:upup/pkg/fi/cloudup/awstasks. The variant minimal-warmpool has the field WarmPool.
func clustersWithLastingDifferences() []untouched {
	listed := func(name string, edit func(object, []object) []object) variant {
		return variant{name: "listed-" + name, of: smallestCluster, edit: edit}
	}
	mixed := object{"instances": []string{"m5.large", "m5a.large"}}
	lifetime := setOnWorkers(object{"maxInstanceLifetime": "48h", "warmPool": object{"minSize": 1}})
	var volumes []object // with few of them, the order is often right by chance
	for _, letter := range "defghijklm" {
		volumes = append(volumes, object{"device": "/dev/xvd" + string(letter), "size": 20, "type": "gp3"})
	}
	return []untouched{
		// Find never reads it. Once the group is listed, so are AWS's defaults for its mixed instances policy (autoscalinggroup.go).
		{variant: listed("capacity-rebalance", setOnWorkers(object{"capacityRebalance": true, "mixedInstancesPolicy": mixed}))},
		// The second update clears the lifetime, because the group is listed for its warm pool (autoscalinggroup.go:589).
		{variant: listed("instance-lifetime", lifetime), laterEdit: lifetime},
		// kOps 1.35 never sends it (autoscalinggroup.go).
		{variant: listed("on-demand-strategy", setOnWorkers(object{
			"mixedInstancesPolicy": object{"instances": mixed["instances"], "onDemandAllocationStrategy": "lowest-price"},
		}))},
		// Find compares AWS's order with that of the spec (autoscalinggroup.go).
		{variant: listed("suspended-processes", setOnWorkers(object{"suspendProcesses": []string{"ScheduledActions", "AZRebalance", "AlarmNotification"}}))},
		// No update disables the metrics of a warm pool that was removed (autoscalinggroup.go:640).
		{variant: listed("metrics", setOnWorkers(object{"warmPool": object{"minSize": 1}})), laterEdit: setOnWorkers(nil)},
		// A launch template has these two only together with a Spot price (launchtemplate_target_api.go:138).
		{variant: listed("interruption-behavior", setOnWorkers(object{"instanceInterruptionBehavior": "terminate", "mixedInstancesPolicy": mixed}))},
		{variant: listed("spot-duration", setOnWorkers(object{"spotDurationInMinutes": 60}))},
		// Each update writes the volumes in random order, and Find compares the order (launchtemplate_target_api.go:78).
		{variant: listed("volume-order", setOnWorkers(object{"volumes": volumes}))},
		// Only an encrypted volume gets its key (block_device_mappings.go:177).
		{variant: listed("volume-key", setOnWorkers(object{
			"volumes": []object{{"device": "/dev/xvdd", "size": 20, "type": "gp3", "encrypted": false, "key": "alias/volumes"}},
		}))},
		// A queue and an EventBridge rule keep their first tags, and a target group and an SSH key lose none (sqs.go, eventbridgerule.go,
		// targetgroup.go, sshkey.go).
		{
			variant:   listed("tags", setOnCluster(object{"cloudLabels": object{"team": "data", "stage": "trial"}})),
			laterEdit: setOnCluster(object{"cloudLabels": object{"team": "platform", "cost-center": "42"}}),
		},
		// The bucket stays when the log is turned off (networkloadbalancer_attributes.go:101).
		{variant: listed("access-log", setOnBalancer(object{"accessLog": object{"bucket": discoveryBucket, "bucketPrefix": "api"}})), laterEdit: setOnBalancer(nil)},
		// kOps never tags an instance profile that it has not created (iaminstanceprofile.go:113).
		{variant: listed("instance-profile", setOnWorkers(object{"iam": object{"profile": "PROFILE_ARN"}})), prepare: addInstanceProfile},
		// Find compares AWS's order with that of the spec (network_load_balancer.go).
		{variant: listed("security-group-order", useSharedVPCAndItsGroups), prepare: addVPCWithSecurityGroups},
	}
}

func setOnCluster(fields object) func(object, []object) []object {
	return func(spec object, groups []object) []object {
		maps.Copy(spec, fields)
		return groups
	}
}

func setOnBalancer(fields object) func(object, []object) []object {
	return func(spec object, groups []object) []object {
		maps.Copy(spec["api"].(object)["loadBalancer"].(object), fields)
		return groups
	}
}

func setOnWorkers(fields object) func(object, []object) []object {
	return func(_ object, groups []object) []object {
		maps.Copy(groupWithRole(groups, "Node"), fields)
		return groups
	}
}

func useSharedVPCAndItsGroups(spec object, groups []object) []object {
	spec["networkID"] = "VPC_ID"
	return setOnBalancer(object{"additionalSecurityGroups": []string{"GROUP_OFFICE", "GROUP_VPN"}})(spec, groups)
}

// addFlatcarImage replaces the AMI's ID with a pattern of names, as kOps's manual has it for Flatcar.
func addFlatcarImage(a *account) []string {
	_, err := ec2.NewFromConfig(a.config).CopyImage(a.Context(), &ec2.CopyImageInput{
		SourceImageId: new(image), SourceRegion: new(awstest.Region), Name: new("Flatcar-stable-4459.2.1-hvm"),
	})
	must(a.T, err)
	return []string{image, "123456789012/Flatcar-stable-*-hvm"}
}

func addInstanceProfile(a *account) []string {
	client, name := iam.NewFromConfig(a.config), new("workers")
	_, err := client.CreateRole(a.Context(), &iam.CreateRoleInput{
		RoleName:                 name,
		AssumeRolePolicyDocument: new(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`),
	})
	must(a.T, err)
	profile, err := client.CreateInstanceProfile(a.Context(), &iam.CreateInstanceProfileInput{
		InstanceProfileName: name, Tags: []iamtypes.Tag{{Key: new("owner"), Value: new("security")}},
	})
	must(a.T, err)
	_, err = client.AddRoleToInstanceProfile(a.Context(), &iam.AddRoleToInstanceProfileInput{InstanceProfileName: name, RoleName: name})
	must(a.T, err)
	return []string{"PROFILE_ARN", *profile.InstanceProfile.Arn}
}

// addVPC creates a VPC with an internet gateway, and returns its ID.
func (a *account) addVPC() *string {
	client := ec2.NewFromConfig(a.config)
	vpc, err := client.CreateVpc(a.Context(), &ec2.CreateVpcInput{CidrBlock: new("172.20.0.0/16")})
	must(a.T, err)
	gateway, err := client.CreateInternetGateway(a.Context(), &ec2.CreateInternetGatewayInput{})
	must(a.T, err)
	_, err = client.AttachInternetGateway(a.Context(), &ec2.AttachInternetGatewayInput{VpcId: vpc.Vpc.VpcId, InternetGatewayId: gateway.InternetGateway.InternetGatewayId})
	must(a.T, err)
	return vpc.Vpc.VpcId
}

func addVPCWithSecurityGroups(a *account) []string {
	vpc := a.addVPC()
	replacements := []string{"VPC_ID", *vpc}
	for _, name := range []string{"office", "vpn"} {
		group, err := ec2.NewFromConfig(a.config).CreateSecurityGroup(a.Context(), &ec2.CreateSecurityGroupInput{VpcId: vpc, GroupName: &name, Description: &name})
		must(a.T, err)
		replacements = append(replacements, "GROUP_"+strings.ToUpper(name), *group.GroupId)
	}
	return replacements
}

// addSharedNetwork creates the VPC, the subnets and the NAT gateways of shop.yaml.
func addSharedNetwork(a *account) []string {
	client, vpc := ec2.NewFromConfig(a.config), a.addVPC()
	addSubnet := func(zone, cidr string) *string {
		out, err := client.CreateSubnet(a.Context(), &ec2.CreateSubnetInput{VpcId: vpc, AvailabilityZone: new(awstest.Region + zone), CidrBlock: &cidr})
		must(a.T, err)
		return out.Subnet.SubnetId
	}
	replacements := []string{"VPC_ID", *vpc}
	for i, zone := range []string{"a", "b"} {
		private, edge := addSubnet(zone, fmt.Sprintf("172.20.%d.0/20", 16*i)), addSubnet(zone, fmt.Sprintf("172.20.%d.0/24", 100+i))
		address, err := client.AllocateAddress(a.Context(), &ec2.AllocateAddressInput{})
		must(a.T, err)
		nat, err := client.CreateNatGateway(a.Context(), &ec2.CreateNatGatewayInput{SubnetId: edge, AllocationId: address.AllocationId})
		must(a.T, err)
		suffix := strings.ToUpper(zone) + "_"
		replacements = append(replacements, "ID_"+suffix, *private, "ID_EDGE_"+suffix, *edge, "NAT_"+suffix, *nat.NatGateway.NatGatewayId)
	}
	return replacements
}
