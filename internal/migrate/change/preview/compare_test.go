package preview

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// These previews are written by hand, in the format of kOps 1.36.2. test/order compares real ones.
const (
	modifies   = "Will modify resources:\n"
	template   = "  LaunchTemplate/nodes.atlas.k8s.local\n  \tUserData            \n  \t                    \t+ APIServerIPs:\n\n"
	policy     = "  IAMRolePolicy/nodes.atlas.k8s.local\n  \tPolicyDocument      \n  \t                    \t-         \"kms:GenerateRandom\",\n"
	hook       = "  \t                    \t-         \"autoscaling:DescribeLifecycleHooks\",\n"
	groupSize  = "  AutoscalingGroup/nodes.atlas.k8s.local\n  \tMaxSize             \t 2 -> 3\n"
	tags       = "  IAMInstanceProfile/nodes.atlas.k8s.local\n  \tTags                \t {} -> {Name: nodes, KubernetesCluster: atlas}\n"
	createsSSH = "Will create resources:\n  SecurityGroupRule/from-0.0.0.0/0-ingress-tcp-22to22-nodes.atlas.k8s.local\n\n"
	end        = "Must specify --yes to apply changes\n"
)

func TestALimitedUpdateMayDoOnlyWhatTheUnlimitedOneDoes(t *testing.T) {
	unlimited, err := Parse(modifies + template + policy + groupSize + tags + end)
	if err != nil {
		t.Fatal(err)
	}
	pl := plan.Plan{
		Problem: plan.Problem{Cluster: "atlas.k8s.local", Cloud: cluster.AWS, Via: plan.Kops},
		Steps:   []plan.Planned{{Number: 6, ID: plan.StepUpdateWorkers}, {Number: 9, ID: plan.StepUpdateControlPlane}},
	}
	for name, tt := range map[string]struct{ limited, want string }{
		"the same":              {modifies + template + policy + groupSize, ""},
		"a longer diff":         {modifies + policy + hook + strings.Replace(hook, "-", "+", 1), ""},
		"tags in another order": {modifies + strings.Replace(tags, "Name: nodes, KubernetesCluster: atlas", "KubernetesCluster: atlas, Name: nodes", 1), ""},
		"less":                  {modifies + template, ""},
		"another resource":      {createsSSH + modifies + template, "step 6, kOps would create SecurityGroupRule/from-0.0.0.0/0-ingress-tcp-22to22-nodes.atlas.k8s.local, unlike"},
		"another text":          {modifies + template + policy + hook, "would modify IAMRolePolicy/nodes.atlas.k8s.local (PolicyDocument), unlike"},
		"another value":         {modifies + strings.Replace(groupSize, "-> 3", "-> 4", 1), "(MaxSize), unlike"},
	} {
		batch := NewBatch(t.Context(), func(string) {})
		limited := batch.StartLimitedUpdates(printing(tt.limited+end, nil), Request{Cluster: "atlas.k8s.local", Store: new(mem.Store)}, pl)
		got, err := limited[0].Check(unlimited.Resources, kopsbin.AnyImage)
		batch.Close()
		if err != nil || !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, tt.want)
		}
	}
}

func TestANewNLBIsComparedByWhatTheCloudGets(t *testing.T) {
	creates := func(subnet, task, services string) []Resource {
		result, err := Parse("Will create resources:\n  NetworkLoadBalancer/api.atlas.k8s.local\n" +
			`  	SubnetMappings      	[{"Subnet":{"Name":"` + subnet + `",` + task + `,"Tags":{}},"PrivateIPv4Address":null,"AllocationID":null}]` + "\n" +
			"  \tWellKnownServices   \t[" + services + "]\n" + end)
		if err != nil {
			t.Fatal(err)
		}
		return result.Resources
	}
	unlimited := creates("a", `"Lifecycle":"Sync","ID":"subnet-1"`, "kube-apiserver, kops-controller")
	for subnet, differs := range map[string]bool{"a": false, "b": true} {
		if rest := beyond(creates(subnet, `"Lifecycle":"Ignore","ID":null`, "kube-apiserver"), unlimited); (rest != nil) != differs {
			t.Errorf("in subnet %s, the limited update has %+v", subnet, rest)
		}
	}
}
