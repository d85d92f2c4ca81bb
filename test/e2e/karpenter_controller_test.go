//go:build linux

package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
)

const (
	nodeClasses = "/apis/karpenter.k8s.aws/v1/ec2nodeclasses"
	nodePools   = "/apis/karpenter.sh/v1/nodepools"
	nodeClaims  = "/apis/karpenter.sh/v1/nodeclaims"

	nodePoolKey  = "karpenter.sh/nodepool"
	classHashKey = "karpenter.k8s.aws/ec2nodeclass-hash"
)

// fakeKarpenter does the work of Karpenter's controller, on the real CRDs. Citations that begin with "karpenter:" are of
// sigs.k8s.io/karpenter v1.8.2, and with "provider:" of github.com/aws/karpenter-provider-aws v1.8.2. It has one instance type and
// one zone, schedules only by a node selector for the NodePool, and does not drain.
type fakeKarpenter struct {
	c    *cluster
	http *http.Client
	ec2  *ec2.Client
	// instances are by the name of their NodeClaim, and emptySince by the name of their Node.
	instances  map[string]string
	emptySince map[string]time.Time

	mu        sync.Mutex
	disrupted []string
}

func (c *cluster) startKarpenter() *fakeKarpenter {
	client, err := rest.HTTPClientFor(c.api)
	c.must(err)
	k := &fakeKarpenter{c: c, http: client, ec2: ec2.NewFromConfig(c.operator), instances: map[string]string{}, emptySince: map[string]time.Time{}}
	c.background(func(ctx context.Context) error {
		for last := ""; ctx.Err() == nil; time.Sleep(2 * time.Second) {
			if err := k.reconcile(ctx); err != nil && err.Error() != last {
				last = err.Error()
				c.logf("karpenter: %.300s", last)
			}
		}
		return nil
	})
	return k
}

// disruptions returns the nodes that Karpenter removed on its own, or had to remove with pods on them.
func (k *fakeKarpenter) disruptions() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.disrupted)
}

func (k *fakeKarpenter) recordDisruption(claim, why string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.disrupted = append(k.disrupted, claim+": "+why)
	k.c.logf("karpenter: %s: %s", claim, why)
}

// karpenterState is what one round has read.
type karpenterState struct {
	classes, pools, claims []unstructured.Unstructured
	pods                   []corev1.Pod
}

func (k *fakeKarpenter) reconcile(ctx context.Context) error {
	var s karpenterState
	var errs [4]error
	s.classes, errs[0] = k.list(ctx, nodeClasses)
	s.pools, errs[1] = k.list(ctx, nodePools)
	s.claims, errs[2] = k.list(ctx, nodeClaims)
	pods, err := k.c.kube.CoreV1().Pods(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{})
	if errs[3] = err; errors.Join(errs[:]...) != nil {
		return errors.New("the API is unavailable")
	}
	s.pods = pods.Items
	for _, class := range s.classes {
		err = errors.Join(err, k.markReady(ctx, class))
	}
	for _, pool := range s.pools {
		err = errors.Join(err, k.provision(ctx, s, pool))
	}
	for _, claim := range s.claims {
		err = errors.Join(err, k.reconcileClaim(ctx, s, claim))
	}
	return err
}

// isReconciled reports whether a class is Ready at its latest generation. Nothing is launched from one that is not
// (provider:pkg/cloudprovider/cloudprovider.go:109).
func isReconciled(class unstructured.Unstructured) bool {
	conditions, _, _ := unstructured.NestedSlice(class.Object, "status", "conditions")
	return len(conditions) > 0 && conditions[0].(object)["observedGeneration"] == class.GetGeneration()
}

func (k *fakeKarpenter) markReady(ctx context.Context, class unstructured.Unstructured) error {
	if isReconciled(class) {
		return nil
	}
	ready := object{"type": "Ready", "status": "True", "reason": "Ready", "message": "", "observedGeneration": class.GetGeneration(), "lastTransitionTime": metav1.Now()}
	return k.send(ctx, http.MethodPatch, nodeClasses+"/"+class.GetName()+"/status", object{"status": object{"conditions": []object{ready}}}, nil)
}

// provision creates a NodeClaim for a pending pod that no existing or launching node can take
// (karpenter:pkg/controllers/provisioning/provisioner.go, and scheduling/nodeclaimtemplate.go).
func (k *fakeKarpenter) provision(ctx context.Context, s karpenterState, pool unstructured.Unstructured) error {
	name := pool.GetName()
	pending := slices.ContainsFunc(s.pods, func(p corev1.Pod) bool { return p.Spec.NodeName == "" && p.Spec.NodeSelector[nodePoolKey] == name })
	if !pending || slices.ContainsFunc(s.claims, func(c unstructured.Unstructured) bool { return c.GetLabels()[nodePoolKey] == name }) {
		return nil
	}
	spec, _, _ := unstructured.NestedMap(pool.Object, "spec", "template", "spec")
	return k.send(ctx, http.MethodPost, nodeClaims, object{"apiVersion": "karpenter.sh/v1", "kind": "NodeClaim", "spec": spec, "metadata": object{
		"generateName": name + "-", "labels": object{nodePoolKey: name},
		"ownerReferences": []object{{"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "name": name, "uid": pool.GetUID()}},
	}}, nil)
}

func (k *fakeKarpenter) reconcileClaim(ctx context.Context, s karpenterState, claim unstructured.Unstructured) error {
	id := k.instances[claim.GetName()]
	class := named(s.classes, text(claim, "spec", "nodeClassRef", "name"))
	busy := id != "" && slices.ContainsFunc(s.pods, func(p corev1.Pod) bool { return p.Spec.NodeName == id })
	switch {
	case claim.GetDeletionTimestamp() != nil:
		return k.terminate(ctx, claim, id, busy)
	case text(claim, "status", "providerID") == "":
		return k.launch(ctx, claim, class)
	}
	node, err := k.c.kube.CoreV1().Nodes().Get(ctx, id, metav1.GetOptions{})
	switch {
	case err != nil || !isReady(*node):
		return nil // it is booting
	case node.Labels[nodePoolKey] == "":
		return k.register(ctx, claim, node)
	}
	if busy || k.emptySince[id].IsZero() {
		k.emptySince[id] = time.Now()
	}
	why := ""
	switch {
	case !mayDisrupt(named(s.pools, claim.GetLabels()[nodePoolKey]), node):
		return nil
	case claim.GetAnnotations()[classHashKey] != classHash(class): // provider:pkg/cloudprovider/drift.go:149
		why = "drifted"
	case time.Since(k.emptySince[id]) > 15*time.Second: // karpenter:pkg/controllers/disruption/emptiness.go
		why = "empty"
	default:
		return nil
	}
	k.recordDisruption(claim.GetName(), why)
	return k.send(ctx, http.MethodDelete, nodeClaims+"/"+claim.GetName(), nil, nil)
}

// mayDisrupt applies the annotation of a node (karpenter:pkg/controllers/state/statenode.go:219), and the lowest budget of its
// NodePool (karpenter:pkg/apis/v1/nodepool.go:327).
func mayDisrupt(pool unstructured.Unstructured, node *corev1.Node) bool {
	budgets, _, _ := unstructured.NestedSlice(pool.Object, "spec", "disruption", "budgets")
	return node.Annotations["karpenter.sh/do-not-disrupt"] != "true" && !slices.ContainsFunc(budgets, func(b any) bool { return b.(object)["nodes"] == "0" })
}

func classHash(class unstructured.Unstructured) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(text(class, "spec", "userData"))))
}

// launch starts an instance for any NodeClaim (karpenter:pkg/controllers/nodeclaim/lifecycle/launch.go).
func (k *fakeKarpenter) launch(ctx context.Context, claim, class unstructured.Unstructured) (err error) {
	name := claim.GetName()
	if !isReconciled(class) {
		return fmt.Errorf("the EC2NodeClass of %s is not Ready", name)
	}
	if err := k.send(ctx, http.MethodPatch, nodeClaims+"/"+name, object{"metadata": object{
		"finalizers": []string{"karpenter.sh/termination"}, "annotations": object{classHashKey: classHash(class)},
		"labels": object{corev1.LabelInstanceTypeStable: "m5.large", corev1.LabelTopologyZone: "us-east-1a"},
	}}, nil); err != nil {
		return err
	}
	if k.instances[name] == "" {
		if k.instances[name], err = k.runInstance(ctx, claim, class); err != nil {
			return err
		}
		k.c.logf("karpenter: launched %s for NodeClaim %s", k.instances[name], name)
	}
	return k.send(ctx, http.MethodPatch, nodeClaims+"/"+name+"/status", object{"status": object{"providerID": "aws:///us-east-1a/" + k.instances[name]}}, nil)
}

// runInstance launches from a launch template of its own, with the class's user-data unchanged
// (provider:pkg/providers/amifamily/bootstrap/custom.go), and with its tags and Karpenter's (provider:pkg/utils/utils.go:100).
func (k *fakeKarpenter) runInstance(ctx context.Context, claim, class unstructured.Unstructured) (string, error) {
	userData, profile := new(base64.StdEncoding.EncodeToString([]byte(text(class, "spec", "userData")))), new(text(class, "spec", "instanceProfile"))
	template, err := k.ec2.CreateLaunchTemplate(ctx, &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: new(fmt.Sprintf("karpenter.k8s.aws/%d", time.Now().UnixNano())),
		LaunchTemplateData: &ec2types.RequestLaunchTemplateData{
			ImageId: &debian12.id, UserData: userData, IamInstanceProfile: &ec2types.LaunchTemplateIamInstanceProfileSpecificationRequest{Name: profile},
		},
	})
	if err != nil {
		return "", err
	}
	// It takes subnet and security groups from a worker of the Auto Scaling group, which has those that the class selects.
	workers, err := k.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		{Name: new("tag:k8s.io/role/node"), Values: []string{"1"}}, {Name: new("instance-state-name"), Values: []string{"running"}},
	}})
	if err != nil || len(workers.Reservations) == 0 {
		return "", errors.Join(err, errors.New("no worker runs"))
	}
	like := workers.Reservations[0].Instances[0]
	in := &ec2.RunInstancesInput{
		MinCount: new(int32(1)), MaxCount: new(int32(1)), ImageId: &debian12.id, InstanceType: ec2types.InstanceTypeM5Large, SubnetId: like.SubnetId,
		UserData: userData, IamInstanceProfile: &ec2types.IamInstanceProfileSpecification{Name: profile},
		TagSpecifications: []ec2types.TagSpecification{{ResourceType: ec2types.ResourceTypeInstance}},
	}
	for _, g := range like.SecurityGroups {
		in.SecurityGroupIds = append(in.SecurityGroupIds, *g.GroupId)
	}
	tags, _, _ := unstructured.NestedStringMap(class.Object, "spec", "tags")
	maps.Copy(tags, map[string]string{
		nodePoolKey: claim.GetLabels()[nodePoolKey], "kubernetes.io/cluster/" + clusterName: "owned",
		"aws:ec2launchtemplate:id": *template.LaunchTemplate.LaunchTemplateId, "aws:ec2launchtemplate:version": "1", // EC2's own
	})
	for key, value := range tags {
		in.TagSpecifications[0].Tags = append(in.TagSpecifications[0].Tags, ec2types.Tag{Key: &key, Value: &value})
	}
	out, err := k.ec2.RunInstances(ctx, in)
	if err != nil {
		return "", err
	}
	return *out.Instances[0].InstanceId, nil
}

// register copies the claim's labels and annotations to its Node, and removes the taint with which that has registered
// (karpenter:pkg/controllers/nodeclaim/lifecycle/registration.go, syncNode).
func (k *fakeKarpenter) register(ctx context.Context, claim unstructured.Unstructured, node *corev1.Node) error {
	maps.Copy(node.Labels, claim.GetLabels())
	maps.Copy(node.Annotations, claim.GetAnnotations())
	node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == "karpenter.sh/unregistered" })
	_, err := k.c.kube.CoreV1().Nodes().Update(ctx, node, metav1.UpdateOptions{})
	return err
}

// terminate ends the instance of a deleted NodeClaim, and then deletes its Node (karpenter:pkg/controllers/node/termination/controller.go).
func (k *fakeKarpenter) terminate(ctx context.Context, claim unstructured.Unstructured, id string, busy bool) error {
	if busy {
		k.recordDisruption(claim.GetName(), "deleted before it was drained")
	}
	if id != "" {
		if _, err := k.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{id}}); err != nil {
			return err
		}
		_ = k.c.kube.CoreV1().Nodes().Delete(ctx, id, metav1.DeleteOptions{}) // otherwise the cloud controller manager does
	}
	delete(k.instances, claim.GetName())
	return k.send(ctx, http.MethodPatch, nodeClaims+"/"+claim.GetName(), object{"metadata": object{"finalizers": nil}}, nil)
}

func named(all []unstructured.Unstructured, name string) unstructured.Unstructured {
	if at := slices.IndexFunc(all, func(o unstructured.Unstructured) bool { return o.GetName() == name }); at >= 0 {
		return all[at]
	}
	return unstructured.Unstructured{}
}

func text(o unstructured.Unstructured, fields ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, fields...)
	return value
}

func (k *fakeKarpenter) list(ctx context.Context, collection string) ([]unstructured.Unstructured, error) {
	var list unstructured.UnstructuredList
	err := k.send(ctx, http.MethodGet, collection, nil, &list)
	return list.Items, err
}

// send makes a request to the API. body and answer may be nil.
func (k *fakeKarpenter) send(ctx context.Context, method, at string, body, answer any) error {
	var data bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&data).Encode(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, k.c.api.Host+at, &data)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := k.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	switch {
	case err == nil && response.StatusCode >= http.StatusBadRequest:
		return fmt.Errorf("%s %s: %s", method, path.Base(at), got)
	case err != nil || answer == nil:
		return err
	}
	return json.Unmarshal(got, answer)
}
