//go:build linux && kops

package order

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

type object = map[string]any

// A variant is a cluster of kOps's tests/integration/update_cluster.
type variant struct {
	name string
	// of is the folder, if it has another name.
	of string
	// edit adds what none of kOps's clusters has; may be nil.
	edit func(spec object, groups []object) []object
	// refusal is a part of the reason for which Muster has to refuse the cluster.
	refusal string
	toKops  kops.Release // as in a plan
}

func (v variant) release() kops.Release { return plan.Problem{ToKops: v.toKops}.Release() }

// loadedVariant is the only one that runs with -short.
const loadedVariant = "bastion-autoscaler-warm-pool"

// variants leaves out the clusters that need resources which kOps does not create, such as a shared VPC, and those with IPv6, for which
// kOps has no gossip. The clusters nvidia and privatecalico cannot be created on the emulator.
func variants() []variant {
	all := []variant{
		{name: "two-subnets-in-a-zone", of: "privatecilium", edit: addWorkerSubnet, refusal: "spec.api.loadBalancer.subnets"},
		{name: "two-subnets-and-the-fix", of: "privatecilium", edit: addWorkerSubnetAndNameTheNLBs},
		{name: loadedVariant, of: "privatecilium", edit: addAutoscalerAndWarmPool},
		{name: "direct-" + loadedVariant, of: "privatecilium", edit: addAutoscalerAndWarmPool, toKops: kops.Release137},
		{name: "direct-minimal_gossip_irsa", of: "minimal_gossip_irsa", toKops: kops.Release137},
		{name: "direct-many-addons-ccm-irsa", of: "many-addons-ccm-irsa", toKops: kops.Release137},
		{name: "apiservernodes", refusal: "APIServer cannot be used"},
		{name: "privatekindnet", refusal: "kubernetes upgrade is required"},
		{name: "public-jwks-apiserver", refusal: "kubernetes upgrade is required"},
	}
	for name := range strings.FieldsSeq(`
		additionalobjects aws-lb-controller cluster-autoscaler-priority-expander cluster-autoscaler-priority-expander-custom
		compress containerd containerd-custom digit ha irsa karpenter lifecycle_phases many-addons many-addons-ccm many-addons-ccm-irsa
		minimal-1.31 minimal-1.32 minimal-1.33 minimal-1.34 minimal-aws minimal-etcd minimal-gp3 minimal-longclustername minimal-warmpool
		minimal_gossip minimal_gossip_irsa mixed_instances mixed_instances_spot nth-imds-processor nth-imds-processor-irsa
		privatecilium privatecilium-eni privateciliumadvanced privatedns1 privateflannel vfs-said`) {
		all = append(all, variant{name: name})
	}
	return all
}

// manifest returns the variant as a gossip cluster with an NLB, for the emulator's region and image.
func (v variant) manifest(t *testing.T) (name string, manifest []byte) {
	dir := v.name
	if v.of != "" {
		dir = v.of
	}
	data, err := os.ReadFile(filepath.Join(fixture.KopsSource(t, "1.35").Dir, "tests/integration/update_cluster", dir, "in-v1alpha2.yaml"))
	must(t, err)
	original := decode(t, data)[0]["metadata"].(object)["name"].(string)
	name = strings.TrimSuffix(strings.TrimSuffix(original, ".example.com"), ".k8s.local") + ".k8s.local"
	documents := decode(t, []byte(strings.NewReplacer(
		original, name, "us-test-1", "us-east-1", "memfs://clusters.example.com", "s3://"+stateBucket, "memfs://tests", "s3://"+stateBucket,
		"arn:aws-test:", "arn:aws:",
		"m3.medium", "m5.large", // the emulator has no instance store
		"memfs://discovery.example.com", "s3://"+discoveryBucket,
	).Replace(string(data))))

	spec := documents[0]["spec"].(object)
	useGossip(spec, name)
	rest := documents[1:]
	if v.edit != nil {
		rest = v.edit(spec, rest)
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for _, d := range append(documents[:1:1], rest...) {
		if d["kind"] == "InstanceGroup" {
			d["spec"].(object)["image"] = image
		}
		must(t, encoder.Encode(d))
	}
	return name, out.Bytes()
}

func useGossip(spec object, name string) {
	for _, field := range []string{"dnsZone", "masterPublicName", "sshKeyName"} {
		delete(spec, field)
	}
	spec["configBase"] = "s3://" + stateBucket + "/" + name
	spec["api"] = object{"loadBalancer": object{"class": "Network", "type": "Public"}}
	spec["topology"] = object{"dns": object{"type": "Private"}}
}

// addWorkerSubnet gives the workers a subnet whose name sorts before the control plane's, in a cluster with an internal NLB.
func addWorkerSubnet(spec object, groups []object) []object {
	spec["api"].(object)["loadBalancer"].(object)["type"] = "Internal"
	spec["subnets"] = append(spec["subnets"].([]any), object{"name": "apps-us-east-1a", "type": "Private", "zone": "us-east-1a", "cidr": "172.20.128.0/19"})
	groupWithRole(groups, "Node")["subnets"] = []string{"apps-us-east-1a"}
	return groups
}

func addWorkerSubnetAndNameTheNLBs(spec object, groups []object) []object {
	spec["api"].(object)["loadBalancer"].(object)["subnets"] = []object{{"name": "us-east-1a"}}
	return addWorkerSubnet(spec, groups)
}

func addAutoscalerAndWarmPool(spec object, groups []object) []object {
	spec["clusterAutoscaler"] = object{"enabled": true}
	groupWithRole(groups, "Node")["warmPool"] = object{"minSize": 1, "enableLifecycleHook": true}
	return groups
}

func groupWithRole(documents []object, role string) (spec object) {
	i := slices.IndexFunc(documents, func(d object) bool { return d["kind"] == "InstanceGroup" && d["spec"].(object)["role"] == role })
	return documents[i]["spec"].(object)
}

func decode(t *testing.T, manifest []byte) (all []object) {
	for decoder := yaml.NewDecoder(bytes.NewReader(manifest)); ; {
		var document object
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all
		}
		must(t, err)
		if document != nil {
			all = append(all, document)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
