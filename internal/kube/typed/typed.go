// Package typed has clients for the kinds that a migration uses, with the same call style and generic client as
// client-go's clientset. Each of client-go's own typed clients links every type of some fifty API groups, which adds
// megabytes.
package typed

import (
	"context"
	"io"
	"net/http"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"
)

// Client has the API groups of one cluster.
type Client interface {
	AppsV1() Apps
	CoreV1() Core
	PolicyV1() Policy
}

// qps is the default rate of requests, of all API groups together. With a burst and with the probes, a run stays below 50 a second.
const qps = 35

// New returns clients that share their connections. It makes no request.
func New(config *rest.Config) (Client, error) {
	config = rest.CopyConfig(config)
	config.UserAgent = rest.DefaultKubernetesUserAgent() // by which the API server names who changed a field
	if config.QPS == 0 {
		config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(qps, 2*qps)
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return failureBound{next} })

	transport, err := rest.TransportFor(config)
	if err != nil {
		return nil, err
	}
	shared := &http.Client{Transport: transport, Timeout: config.Timeout, CheckRedirect: checkRedirect}

	var all groups
	scheme := runtime.NewScheme()
	for _, g := range []struct {
		*group
		path    string
		version schema.GroupVersion
		kinds   []runtime.Object
	}{
		{&all.apps, "/apis", appsv1.SchemeGroupVersion, []runtime.Object{
			&appsv1.DaemonSet{}, &appsv1.DaemonSetList{}, &appsv1.Deployment{}, &appsv1.DeploymentList{}, &appsv1.ReplicaSet{}, &appsv1.ReplicaSetList{},
		}},
		{&all.core, "/api", corev1.SchemeGroupVersion, []runtime.Object{
			&corev1.Event{}, &corev1.EventList{}, &corev1.Node{}, &corev1.NodeList{}, &corev1.Pod{}, &corev1.PodList{}, &corev1.PodLogOptions{},
		}},
		{&all.policy, "/apis", policyv1.SchemeGroupVersion, []runtime.Object{
			&policyv1.Eviction{}, &policyv1.PodDisruptionBudget{}, &policyv1.PodDisruptionBudgetList{},
		}},
	} {
		scheme.AddKnownTypes(g.version, g.kinds...)
		metav1.AddToGroupVersion(scheme, g.version)
		config.APIPath, config.GroupVersion = g.path, &g.version
		config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
		g.parameters = runtime.NewParameterCodec(scheme)
		if g.api, err = rest.RESTClientForConfigAndClient(config, shared); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// maxRedirects is the default of net/http.
const maxRedirects = 10

// checkRedirect does not follow the redirect of a dry run: it has parameters of its own, which may lack dryRun.
func checkRedirect(_ *http.Request, via []*http.Request) error {
	if via[0].URL.Query().Has("dryRun") || len(via) >= maxRedirects {
		return http.ErrUseLastResponse
	}
	return nil
}

// maxFailureBytes bounds a response that reports a failure. It may quote an object, and etcd stores no larger one.
const maxFailureBytes = 4 << 20

// failureBound cuts such a response short, since client-go reads all of it, even for a caller that asks for a stream.
type failureBound struct{ next http.RoundTripper }

func (b failureBound) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := b.next.RoundTrip(r)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices && response.Body != nil {
		response.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(response.Body, maxFailureBytes), response.Body}
	}
	return response, err
}

// WrappedRoundTripper lets client-go close idle connections.
func (b failureBound) WrappedRoundTripper() http.RoundTripper { return b.next }

// CloseIdleConnections makes the next request of a client open a new connection, unless other requests are under way.
func CloseIdleConnections(c Client) {
	if client, ok := c.CoreV1().RESTClient().(*rest.RESTClient); ok {
		utilnet.CloseIdleConnectionsFor(client.Client.Transport)
	}
}

type groups struct{ apps, core, policy group }

func (g groups) AppsV1() Apps     { return Apps{g.apps} }
func (g groups) CoreV1() Core     { return Core{g.core} }
func (g groups) PolicyV1() Policy { return Policy{g.policy} }

type group struct {
	api        rest.Interface
	parameters runtime.ParameterCodec
}

type object interface {
	runtime.Object
	metav1.Object
}

// resource returns the client of a resource, given an empty object and list of a kind that [New] knows.
func resource[T object, L runtime.Object](g group, name, namespace string, one T, list L) *gentype.ClientWithList[T, L] {
	return gentype.NewClientWithList(name, g.api, g.parameters, namespace,
		func() T { return one.DeepCopyObject().(T) }, func() L { return list.DeepCopyObject().(L) }, gentype.PrefersProtobuf[T]())
}

// Apps is the group apps/v1.
type Apps struct{ group }

// DaemonSets returns the client for DaemonSets in a namespace.
func (a Apps) DaemonSets(namespace string) *gentype.ClientWithList[*appsv1.DaemonSet, *appsv1.DaemonSetList] {
	return resource(a.group, "daemonsets", namespace, &appsv1.DaemonSet{}, &appsv1.DaemonSetList{})
}

// Deployments returns the client for Deployments in a namespace.
func (a Apps) Deployments(namespace string) *gentype.ClientWithList[*appsv1.Deployment, *appsv1.DeploymentList] {
	return resource(a.group, "deployments", namespace, &appsv1.Deployment{}, &appsv1.DeploymentList{})
}

// ReplicaSets returns the client for ReplicaSets in a namespace.
func (a Apps) ReplicaSets(namespace string) *gentype.ClientWithList[*appsv1.ReplicaSet, *appsv1.ReplicaSetList] {
	return resource(a.group, "replicasets", namespace, &appsv1.ReplicaSet{}, &appsv1.ReplicaSetList{})
}

// Core is the group v1.
type Core struct{ group }

// RESTClient returns the client for paths that are no resource.
func (c Core) RESTClient() rest.Interface { return c.api }

// Events returns the client for Events in a namespace.
func (c Core) Events(namespace string) *gentype.ClientWithList[*corev1.Event, *corev1.EventList] {
	return resource(c.group, "events", namespace, &corev1.Event{}, &corev1.EventList{})
}

// Nodes returns the client for Nodes.
func (c Core) Nodes() *gentype.ClientWithList[*corev1.Node, *corev1.NodeList] {
	return resource(c.group, "nodes", "", &corev1.Node{}, &corev1.NodeList{})
}

// Pods returns the client for Pods in a namespace, or in all if it is empty.
func (c Core) Pods(namespace string) *gentype.ClientWithList[*corev1.Pod, *corev1.PodList] {
	return resource(c.group, "pods", namespace, &corev1.Pod{}, &corev1.PodList{})
}

// Logs returns the request for the log of a pod.
func (c Core) Logs(namespace, pod string, options *corev1.PodLogOptions) *rest.Request {
	return c.api.Get().Namespace(namespace).Resource("pods").Name(pod).SubResource("log").VersionedParams(options, c.parameters)
}

// Policy is the group policy/v1.
type Policy struct{ group }

// PodDisruptionBudgets returns the client for PodDisruptionBudgets in a namespace.
func (p Policy) PodDisruptionBudgets(namespace string) *gentype.ClientWithList[*policyv1.PodDisruptionBudget, *policyv1.PodDisruptionBudgetList] {
	return resource(p.group, "poddisruptionbudgets", namespace, &policyv1.PodDisruptionBudget{}, &policyv1.PodDisruptionBudgetList{})
}

// Evict asks that the pod with the eviction's name and namespace be deleted, if its disruption budgets allow it.
func (p Policy) Evict(ctx context.Context, e *policyv1.Eviction) error {
	return p.api.Post().AbsPath("/api/v1").Namespace(e.Namespace).Resource("pods").Name(e.Name).SubResource("eviction").Body(e).Do(ctx).Error()
}
