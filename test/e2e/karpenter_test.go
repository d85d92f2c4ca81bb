//go:build linux

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/test/e2e/mirror"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// withKarpenter has two groups that Karpenter manages: "busy" gets one node, and "idle" stays at zero.
var withKarpenter = clusterSpec{controlPlaneNodes: 1, workerImages: []image{debian12}, flags: []string{enableIRSA}, editManifest: addKarpenterGroups}

var karpenterGroups = []string{"busy", "idle"}

// addKarpenterGroups enables kOps's add-on, which installs the real CRDs and requires IRSA.
func addKarpenterGroups(c *cluster, manifest []byte) []byte {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for _, document := range c.documents(manifest) {
		spec := document["spec"].(object)
		if document["kind"] == "Cluster" {
			spec["karpenter"] = object{"enabled": true, "image": mirror.Host + "/karpenter:1.0", "cpuRequest": "10m", "memoryRequest": "32Mi"}
		}
		c.must(encoder.Encode(document))
		if spec["role"] != "Node" {
			continue
		}
		maps.DeleteFunc(spec, func(field string, _ any) bool {
			return field == "minSize" || field == "maxSize" || field == "nodeLabels"
		})
		spec["manager"] = "Karpenter"
		for _, group := range karpenterGroups {
			document["metadata"].(object)["name"] = group
			c.must(encoder.Encode(document))
		}
	}
	return out.Bytes()
}

// setUpKarpenter creates the operator's NodePools, and waits for the node of busy.
func (c *cluster) setUpKarpenter() *fakeKarpenter {
	k := c.startKarpenter()
	for _, group := range karpenterGroups {
		k.createNodePool(group)
	}
	c.deploy("testdata/karpenter.yaml")
	c.await("Karpenter's node", bootTimeout, func() error {
		if !slices.ContainsFunc(c.running(worker), func(i *vpc.Instance) bool { return c.ec2(i).Tags[nodePoolKey] != "" }) {
			return errors.New("no instance was launched")
		}
		return nil
	})
	c.awaitHealthy(kops135)
	return k
}

// karpenterReplacements are the node of the Auto Scaling group, that of busy, and the canary of idle.
const karpenterReplacements = 3

func migrateWithKarpenter(c *cluster) {
	k := c.setUpKarpenter()
	before := k.specs(nodePools)
	c.wantUndisturbed(c.measure("none", func() { c.migrate("none") }), 1, karpenterReplacements)
	c.wantMigrated()
	k.wantNoDisruption()
	after := k.specs(nodePools)
	for name, spec := range before {
		if !reflect.DeepEqual(after[name], spec) {
			c.Errorf("NodePool %s has the spec %v, want %v", name, after[name], spec)
		}
	}
	k.wantGeneratedNodePools()
}

// rollBackWithKarpenter rolls back once all workers are replaced.
func rollBackWithKarpenter(c *cluster) {
	k := c.setUpKarpenter()
	pools, classes := k.specs(nodePools), k.specs(nodeClasses)
	steps := slices.Index(c.plan("none"), "roll-workers") + 1
	c.wantUndisturbed(c.measure("forward", func() { c.runUntil(steps) }), 0, karpenterReplacements)
	k.wantGeneratedNodePools()
	c.wantLimitedUpdateToDropNodePools()
	c.wantUndisturbed(c.measure("rollback", c.rollBack), 0, karpenterReplacements-1)
	c.awaitHealthy(kops135)
	c.wantProtokubeOn(controlPlane, worker)
	c.wantConverged(kops135)
	k.wantNoDisruption()
	if diff := cmp.Diff(pools, k.specs(nodePools)) + cmp.Diff(classes, k.specs(nodeClasses)); diff != "" {
		c.Errorf("Karpenter's objects (-before +after):\n%s", diff)
	}
}

func (k *fakeKarpenter) wantNoDisruption() {
	if got := k.disruptions(); len(got) > 0 {
		k.c.Errorf("Karpenter disrupted nodes on its own: %v", got)
	}
}

// wantGeneratedNodePools checks that the NodePools exist that kOps 1.36 generates.
func (k *fakeKarpenter) wantGeneratedNodePools() {
	pools := k.specs(nodePools)
	for _, group := range karpenterGroups {
		if pools[group] == nil {
			k.c.Errorf("kOps's NodePool %s is missing", group)
		}
	}
}

// wantLimitedUpdateToDropNodePools checks the reason why a rollback with kOps 1.36 exempts them from pruning.
func (c *cluster) wantLimitedUpdateToDropNodePools() {
	preview := c.output(kops136, "update", "cluster", "--instance-group-roles=control-plane", "--create-kube-config=false")
	c.wantMatches("the preview of an update of the control plane", preview, `- kind: NodePool\b`)
}

// createNodePool does for a group what v1.35.2:docs/operations/karpenter.md tells the operator to do.
func (k *fakeKarpenter) createNodePool(group string) {
	metadata := object{"name": "own-" + group}
	class := object{"apiVersion": "karpenter.k8s.aws/v1", "kind": "EC2NodeClass", "metadata": metadata, "spec": object{
		"amiFamily": "Custom", "amiSelectorTerms": []object{{"id": debian12.id}}, "instanceProfile": "nodes." + clusterName,
		"tags":                       object{"KubernetesCluster": clusterName, "kops.k8s.io/instancegroup": group, "k8s.io/role/node": "1"},
		"subnetSelectorTerms":        []object{{"tags": object{"KubernetesCluster": clusterName}}},
		"securityGroupSelectorTerms": []object{{"tags": object{"Name": "nodes." + clusterName}}},
		"userData":                   k.c.stored(fmt.Sprintf("igconfig/node/%s/nodeupscript.sh", group)),
	}}
	pool := object{"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": metadata, "spec": object{"template": object{"spec": object{
		"requirements": []object{{"key": "kubernetes.io/os", "operator": "In", "values": []string{"linux"}}},
		"nodeClassRef": object{"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": metadata["name"]},
	}}}}
	for collection, o := range map[string]object{nodeClasses: class, nodePools: pool} {
		k.c.await("the API to accept "+collection, time.Minute, func() error { return k.send(k.c.Context(), http.MethodPost, collection, o, nil) })
	}
}

// specs returns the specs of all objects of a kind, by name.
func (k *fakeKarpenter) specs(collection string) object {
	objects, err := k.list(k.c.Context(), collection)
	k.c.must(err)
	specs := object{}
	for _, o := range objects {
		specs[o.GetName()] = o.Object["spec"]
	}
	return specs
}
