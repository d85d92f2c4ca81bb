package trial

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	originalName = "atlas.k8s.local"
	state        = "s3://kops-state"
	clusterSpec  = `cloudProvider: aws
kubernetesVersion: 1.34.2
api: {loadBalancer: {class: Network, type: Public}}
networkCIDR: 172.20.0.0/16
networking: {calico: {}}
subnets: [{name: a, zone: us-east-1a, type: Public}]`
	workerSpec = "role: Node\nimage: ami-1\nmachineType: m5.large\nsubnets: [a]"
)

// storedObject returns an object whose spec has a field for each line of fields, and the other fields of defaults.
func storedObject(key, kind, name, defaults, fields string) store.Object {
	for line := range strings.SplitSeq(defaults, "\n") {
		if field, _, _ := strings.Cut(line, " "); !strings.Contains("\n"+fields, "\n"+field) {
			fields += "\n" + line
		}
	}
	return store.Object{Key: key, Data: fmt.Appendf(nil, "apiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec:\n  %s\n", apiVersion, kind, name, strings.ReplaceAll(fields, "\n", "\n  "))}
}

// configWith returns a small cluster with more fields in its spec, and in those of the groups nodes-0, nodes-1 and so on.
func configWith(spec string, groups ...string) Config {
	paths := store.Paths(originalName)
	objects := []store.Object{storedObject(paths.Group("control-plane"), "InstanceGroup", "control-plane", workerSpec, "role: Master")}
	for i, fields := range groups {
		name := fmt.Sprint("nodes-", i)
		objects = append(objects, storedObject(paths.Group(name), "InstanceGroup", name, workerSpec, fields))
	}
	original := store.Draft(new(mem.Store), originalName, storedObject(paths.Config(), "Cluster", originalName, clusterSpec, spec), objects...)
	original.KopsVersion = "1.35.1"
	return Config{Original: original, State: state, GossipSecret: "new"}
}

// privateZones returns the items of spec.subnets for a private subnet in each of some zones, which is named after the zone's letter.
func privateZones(letters ...string) string {
	var items []string
	for _, letter := range letters {
		items = append(items, fmt.Sprintf("{name: %[1]s, zone: us-east-1%[1]s, type: Private}", letter))
	}
	return strings.Join(items, ", ")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantFields compares some fields of a document's spec. In want, COPY is the first label of the copy's name, and null is a missing field.
func wantFields(t *testing.T, text, want string) {
	t.Helper()
	var got document
	var fields object
	label, _, _ := strings.Cut(nameOfCopy(state, originalName), ".")
	must(t, yaml.Unmarshal([]byte(strings.ReplaceAll(text, label, "COPY")), &got))
	must(t, yaml.Unmarshal([]byte(want), &fields))
	for name, value := range fields {
		if diff := cmp.Diff(value, got.Spec[name]); diff != "" {
			t.Errorf("spec.%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWhatTheCopyHas(t *testing.T) {
	const (
		restrictions = "authorization: {rbac: {}}\niam: {permissionsBoundary: arn}\nkubernetesApiAccess: [192.0.2.0/24, pl-1]\n" +
			"kubelet: {anonymousAuth: no, readOnlyPort: 0, podPidsLimit: 4000000}\nmasterKubelet: {authorizationMode: Webhook, featureGates: {A: 'false'}}"
		groupRestrictions = "instanceMetadata: {httpTokens: required}\nassociatePublicIp: false\nrootVolumeEncryption: true"
		issuer            = "iam: {useServiceAccountExternalPermissions: true}\nserviceAccountIssuerDiscovery: {discoveryStore: 's3://issuers/PRIVATE'}"
	)
	for name, tt := range map[string]struct{ spec, workers, wantSpec, wantWorkers, wantReported string }{
		"restrictions stay": {spec: restrictions, wantSpec: restrictions, workers: groupRestrictions, wantWorkers: groupRestrictions, wantReported: "192.0.2.0/24, pl-1"},
		"SSH, node ports and anonymous requests are closed": {
			spec:     "sshAccess: [0.0.0.0/0]\nnodePortAccess: [0.0.0.0/0]\nkubeAPIServer: {anonymousAuth: true, authenticationConfigFile: PRIVATE}",
			wantSpec: "{sshAccess: null, nodePortAccess: null, kubeAPIServer: {}}", wantReported: "spec.sshAccess",
		},
		"RBAC replaces another authorizer": {spec: "kubeAPIServer: {authorizationMode: Webhook}", wantSpec: "{authorization: {rbac: {}}, kubeAPIServer: {}}"},
		"the API is closed if the security groups are the operator's": {
			spec: "kubernetesApiAccess: [192.0.2.0/24]", workers: "securityGroupOverride: PRIVATE", wantSpec: "kubernetesApiAccess: []", wantReported: "Add your address",
		},
		"the API of a shared VPC is not open to all addresses": {
			spec:     "networkID: PRIVATE\nkubernetesApiAccess: [0.0.0.0/0, '::/0', 192.0.2.0/24]",
			wantSpec: "kubernetesApiAccess: [192.0.2.0/24]", wantReported: "without your gateways",
		},
		"an internal load balancer stays internal": {
			spec:     "api: {loadBalancer: {type: Internal, subnets: [{name: a, privateIPv4Address: PRIVATE}]}}",
			wantSpec: "api: {loadBalancer: {type: Internal}}", wantReported: "peer its new VPC (172.21.0.0/16)",
		},
		"a private cluster without a utility subnet gets one": {
			spec: "networkID: PRIVATE\nsubnets: [{name: a, zone: z, type: Private, id: PRIVATE, egress: External}]", wantWorkers: "subnets: [private-z]",
			wantSpec: "subnets: [{name: private-z, zone: z, type: Private, cidr: 172.21.0.0/22}, {name: utility-z, zone: z, type: Utility, cidr: 172.21.4.0/22}]",
		},
		"nodes without public addresses get a private subnet": {
			workers: "associatePublicIp: false", wantWorkers: "subnets: [private-us-east-1a]", wantReported: "1 NAT gateway",
		},
		"kubenet gets no private subnet": {
			spec: "networking: {kubenet: {}}", workers: "associatePublicIp: false",
			wantWorkers: "{subnets: [us-east-1a], associatePublicIp: null}", wantReported: "get public addresses",
		},
		"the range is neither the original's nor that of its clients": {
			spec: "networkCIDR: 172.21.0.0/16\nadditionalNetworkCIDRs: [172.22.0.0/20]\nkubernetesApiAccess: [172.23.0.0/24]", wantSpec: "networkCIDR: 172.24.0.0/16",
		},
		"the quota of addresses is named if the default is too low": {
			spec: "subnets: [" + privateZones("a", "b", "c", "d", "f") + "]", wantReported: `"EC2-VPC Elastic IPs" has to be at least 6`,
		},
		"a URL is no version of Kubernetes": {
			spec: "kubernetesVersion: https://user:PRIVATE@mirror.example.com/release/v1.33.4", wantSpec: "kubernetesVersion: 1.33.4", wantReported: "official release 1.33.4",
		},
		"file servers and the credentials of mounts are left out": {
			workers:     "volumeMounts: [{device: //PRIVATE/share}, {device: /dev/xvdd, mountOptions: [noatime, password=PRIVATE, pass=PRIVATE]}]",
			wantWorkers: "volumeMounts: [{device: /dev/xvdd, mountOptions: [noatime]}]",
		},
		"the kernel's settings stay, but not its keys": {
			spec:     "sysctlParameters: [fs.inotify.max_user_watches=524288, kernel.keys.maxkeys=2000, net.ipv4.tcp_fastopen_key=PRIVATE]",
			wantSpec: "sysctlParameters: [fs.inotify.max_user_watches=524288, kernel.keys.maxkeys=2000]",
		},
		"large instance types are named":                         {workers: "machineType: m5.24xlarge", wantReported: "to the size large, with the same architecture: nodes-0 (m5.24xlarge)"},
		"a cluster whose workers all scale to zero gets workers": {workers: "minSize: 0", wantWorkers: "minSize: 2", wantReported: "it runs two in nodes-0"},
		"kops delete cluster finds none of the original's folders": {
			spec:         "configBase: PRIVATE\nkeyStore: PRIVATE\nsecretStore: PRIVATE\netcdClusters: [{name: main, backups: {backupStore: PRIVATE}}]\n" + issuer,
			wantSpec:     "configBase: s3://kops-state/COPY.k8s.local\n" + strings.ReplaceAll(issuer, "PRIVATE", "COPY.k8s.local-issuer"),
			wantReported: "-issuer/openid/v1/jwks",
		},
		"a private bucket gets no public issuer": {
			spec: issuer + "\nkubeAPIServer: {serviceAccountIssuer: PRIVATE}", wantSpec: "{iam: {}, serviceAccountIssuerDiscovery: null}",
		},
		"gossip has a new secret": {
			spec:     "gossipConfig: {secret: PRIVATE, secondary: {secret: PRIVATE}}\ndnsControllerGossipConfig: {secret: PRIVATE, seed: '192.0.2.1:3999'}",
			wantSpec: "{gossipConfig: {secret: new, secondary: {secret: new}}, dnsControllerGossipConfig: {secret: new}}",
		},
		"code, tags and permissions are left out": {
			spec:    "hooks: [{manifest: PRIVATE}]\nadditionalPolicies: {node: PRIVATE}\ncloudLabels: {PRIVATE: a}\nchannel: https://PRIVATE/a",
			workers: "additionalUserData: [{content: PRIVATE}]\ncontainerd: {configOverride: PRIVATE}\niam: {profile: PRIVATE}", wantReported: "spec.additionalUserData",
		},
		"unknown fields are left out at any depth": {
			spec: "future: PRIVATE\nnetworking: {kubenet: {future: PRIVATE}}", wantSpec: "networking: {kubenet: {}}", wantReported: "spec.future spec.networking.kubenet.future",
		},
		"add-ons select only the copy's resources": {
			spec: "networking: {cilium: {ipam: eni}}\nkarpenter: {enabled: true}", workers: "manager: Karpenter", wantWorkers: "manager: null",
			wantSpec: "{networking: {cilium: {ipam: eni, clusterName: COPY}}, karpenter: null, nodeTerminationHandler: {managedASGTag: aws-node-termination-handler/COPY.k8s.local}}",
		},
		"Cilium encrypts without a secret": {
			spec: "networking: {cilium: {enableEncryption: true}}", wantSpec: "networking: {cilium: {enableEncryption: true, encryptionType: wireguard}}",
		},
		"nothing keeps a small cluster from starting or draining": {
			spec:        "kubeAPIServer: {enableAdmissionPlugins: [NodeRestriction, EventRateLimit]}\nnetworking: {calico: {typhaReplicas: 3}}",
			wantSpec:    "{kubeAPIServer: {enableAdmissionPlugins: [NodeRestriction]}, networking: {calico: {typhaReplicas: 1}}}",
			workers:     "rollingUpdate: {maxSurge: 0}\nsuspendProcesses: [Launch, AZRebalance]\ntaints: ['a=b:NoSchedule']",
			wantWorkers: "{rollingUpdate: {}, suspendProcesses: [AZRebalance], taints: null}",
		},
		"warm pools are small": {
			spec: "warmPool: {minSize: 9}", wantSpec: "warmPool: {}", workers: "warmPool: {maxSize: 20}", wantWorkers: "{warmPool: {minSize: 1, maxSize: 1}, maxSize: 2}",
			wantReported: "in its warm pool",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := New(configWith(tt.spec, tt.workers))
			must(t, err)
			documents := strings.Split(string(c.Manifest), "\n---\n")
			wantFields(t, documents[0], tt.wantSpec)
			wantFields(t, documents[2], tt.wantWorkers)
			report := fmt.Sprint(c.LeftOut, c.Notes, c.Costs, c.Quotas)
			if !strings.Contains(report, tt.wantReported) {
				t.Errorf("the report lacks %q: %s", tt.wantReported, report)
			}
			if all := string(c.Manifest) + report; strings.Contains(all, "PRIVATE") {
				t.Errorf("a value of the original is printed:\n%s", all)
			}
		})
	}
}

func TestTheCopyHasTheControlPlaneAndOneWorkerOfEachKind(t *testing.T) {
	c, err := New(configWith(
		"subnets: [{name: a, zone: z, type: Private}, {name: b, zone: z, type: Private}, {name: edge, zone: z, type: Utility}]",
		"machineType: m5.24xlarge", "minSize: 30\nsubnets: [b]", "image: ami-2\nminSize: 0", "maxPrice: '0.1'", "subnets: [edge]", "role: Master", "maxSize: 0",
	))
	must(t, err)
	var want []string
	for _, group := range []string{"control-plane", "nodes-5", "nodes-1", "nodes-3", "nodes-4"} {
		want = append(want, "1 instance in "+group+" (m5.large)")
	}
	want = append(want, "1 Network Load Balancer for the API", "1 NAT gateway")
	if diff := cmp.Diff(want, c.Costs[:len(c.Costs)-2]); diff != "" {
		t.Errorf("costs (-want +got):\n%s", diff)
	}
	if !slices.Equal(c.LeftOut["The instance group nodes-1 stands for the others of its kind"], []string{"nodes-0", "nodes-6"}) {
		t.Errorf("nodes-0 and nodes-6 are not reported: %v", c.LeftOut)
	}
}

func TestAGroupAtZeroStaysThere(t *testing.T) {
	c, err := New(configWith("warmPool: {minSize: 2}", "", "image: gpu\nmachineType: p4d.24xlarge\nminSize: 0\nmaxSize: 4"))
	must(t, err)

	documents := strings.Split(string(c.Manifest), "\n---\n")
	wantFields(t, documents[3], "{machineType: p4d.24xlarge, minSize: 0, maxSize: 0, warmPool: {minSize: 0, maxSize: 0}}")
	if costs := fmt.Sprint(c.Costs); strings.Contains(costs, "p4d") {
		t.Errorf("the costs have the group: %s", costs)
	}
}

func TestASpecWithNoneGetsACopyWhileTheNodesGossip(t *testing.T) {
	cfg := configWith("topology: {dns: {type: None}}", "")
	cfg.NodesGossip = true
	c, err := New(cfg)
	must(t, err)

	spec, _, _ := strings.Cut(string(c.Manifest), "\n---\n")
	wantFields(t, spec, "topology: {dns: {type: Private}}")
	wantComparison(t, c, "The copy's plan has the same")
}

func TestWithoutALoadBalancerTheCommandsFindAControlPlaneNode(t *testing.T) {
	for subnets, want := range map[string]string{"": "PublicIpAddress", "\nsubnets: [" + privateZones("a") + "]": "PrivateIpAddress"} {
		c, err := New(configWith("api: {dns: {}}"+subnets, ""))
		must(t, err)

		script := strings.Join(c.CreateScript(shell.Target{Name: c.Name}, "trial.yaml").Lines(), "\n")
		if !strings.Contains(script, want) {
			t.Errorf("the commands do not use the node's %s:\n%s", want, script)
		}
	}
}

func TestClustersThatCannotBeCopied(t *testing.T) {
	for spec, want := range map[string]string{
		"cloudProvider: gce":            "only clusters on AWS",
		"topology: {dns: {type: None}}": "nothing to migrate",
		"additionalNetworkCIDRs: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]": "no private /16",
	} {
		if _, err := New(configWith(spec, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", spec, err, want)
		}
	}
}

func TestNoNameIsAPrefixOfAnother(t *testing.T) {
	long := strings.Repeat("a", 60)
	names := []string{"trial.k8s.local", long + "1.k8s.local", long + "2.k8s.local", nameOfCopy(state, originalName)}
	for _, name := range slices.Clone(names) {
		names = append(names, nameOfCopy(state, name), nameOfCopy("s3://other", name))
	}
	for i, a := range names {
		for j, b := range names {
			if i != j && strings.HasPrefix(strings.ReplaceAll(a, ".", "-"), strings.ReplaceAll(b, ".", "-")) {
				t.Errorf("deleting %s would delete the SQS queue of %s", b, a)
			}
		}
	}
}

func TestACopyWithKubenetGetsACloudControllerThatWritesRoutes(t *testing.T) {
	const kubenet, fixed = "networking: {kubenet: {}}\n", "cloudControllerManager: {image: '" + kops.FixedCloudController + "'}"

	for spec, want := range map[string]struct{ image, note bool }{
		kubenet:                               {true, true},
		kubenet + fixed:                       {true, false},
		kubenet + "kubernetesVersion: 1.33.5": {false, false},
		"networking: {calico: {}}":            {false, false},
	} {
		c, err := New(configWith(spec, ""))
		must(t, err)

		notes := strings.Join(c.Notes, "\n")
		hasImage := strings.Contains(string(c.Manifest), "image: "+kops.FixedCloudController)
		hasNote := strings.Contains(notes, "--set spec.cloudControllerManager.image="+kops.FixedCloudController)
		if hasImage != want.image || hasNote != want.note {
			t.Errorf("%s: the copy has the fixed image: %t; the notes are:\n%s", spec, hasImage, notes)
		}
	}
}
