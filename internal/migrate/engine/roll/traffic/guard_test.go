package traffic_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/traffic"
)

const timeout = 15 * time.Minute

// site is a cluster whose pods and nodes do not change. Its old worker has the pod web-1, and is being replaced by one that has just joined.
type site struct {
	old, new traffic.Worker
	others   []traffic.Worker
	pods     []*corev1.Pod
	service  corev1.Service
	targets  []cloud.Target
	// healthyAt is when all targets become healthy, if it is set.
	healthyAt time.Time
	// listErr and readErr are the answers of the API server and of the cloud, if they are set.
	listErr, readErr error
	// bindings is the JSON of the TargetGroupBindings. If it or bindingErr is set, the cluster has their controller.
	bindings   string
	bindingErr error
}

func newSite() *site {
	s := &site{
		old:  traffic.Worker{ID: "i-old", Node: "old", Group: "nodes", Outdated: true, Surged: true, Ready: true, Joined: time.Now().Add(-time.Hour)},
		new:  traffic.Worker{ID: "i-new", Node: "new", Group: "nodes", Ready: true, Joined: time.Now()},
		pods: []*corev1.Pod{readyPod("web-1", "old", "10.0.0.1")},
		service: corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
			Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "web"}},
		},
		targets: []cloud.Target{{ID: "i-old", Port: 8080, Health: cloud.TargetHealthy}, {ID: "i-new", Port: 8080, Health: cloud.TargetInitial}},
	}
	s.service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "web.example.net"}}

	return s
}

func readyPod(name, node, ip string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "shop", Name: name, UID: types.UID(name), Labels: map[string]string{"app": "web"},
		Spec: corev1.PodSpec{NodeName: node},
		Status: corev1.PodStatus{
			PodIP: ip, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}},
		},
	}
}

func (s *site) Get(_ context.Context, path string, _ url.Values, _ int64, answer any) error {
	if strings.HasSuffix(path, "/targetgroupbindings") {
		return cmp.Or(s.bindingErr, json.Unmarshal([]byte(s.bindings), answer))
	}

	services := []corev1.Service{s.service}
	if s.bindings != "" || s.bindingErr != nil {
		services = append(services, corev1.Service{Spec: corev1.ServiceSpec{Selector: map[string]string{"app.kubernetes.io/name": "aws-load-balancer-controller"}}})
	}

	list, err := json.Marshal(corev1.ServiceList{Items: services})
	return cmp.Or(s.listErr, err, json.Unmarshal(list, answer))
}

// putBehindIngress binds a Service to a target group, with the fields of the CustomResourceDefinition in kOps's add-on.
func (s *site) putBehindIngress(service, targetType string) {
	s.service.Spec.Type, s.service.Status = corev1.ServiceTypeNodePort, corev1.ServiceStatus{}
	s.bindings = fmt.Sprintf(`{"items": [{"metadata": {"namespace": "shop", "name": "k8s-shop-web-0a1b"}, "spec": {"serviceRef": {"name": %q, "port": 80},
		"targetType": %q, "targetGroupARN": "arn:aws:elasticloadbalancing:us-east-1:123456789012:targetgroup/k8s-shop-web-0a1b/73e2"}}]}`, service, targetType)
}

func (s *site) TargetsOfGroup(context.Context, string) ([]cloud.TargetGroup, error) {
	targets := slices.Clone(s.targets)
	if !s.healthyAt.IsZero() && time.Now().After(s.healthyAt) {
		for n := range targets {
			targets[n].Health = cloud.TargetHealthy
		}
	}

	return []cloud.TargetGroup{{Targets: targets}}, s.readErr
}

func (s *site) TargetsBehind(ctx context.Context, _ string) ([]cloud.TargetGroup, error) {
	return s.TargetsOfGroup(ctx, "")
}

func (s *site) guard() *traffic.Guard {
	g := traffic.NewGuard(traffic.Config{API: s, Cloud: s, Timeout: timeout, Awaiting: func(roll.Wait) {}, Log: func(string) {}})
	g.Observe(s.observation())

	return g
}

func (s *site) observation() traffic.Observation {
	seen := traffic.Observation{Workers: append([]traffic.Worker{s.old, s.new}, s.others...)}
	for _, p := range s.pods {
		seen.Pods = append(seen.Pods, traffic.Summarize(p))
	}

	return seen
}

// drained returns the channel of a drain that has ended.
func drained() <-chan struct{} {
	c := make(chan struct{})
	close(c)

	return c
}

// A waitCase changes the site, and says how long a wait takes then. One that takes the timeout fails.
type waitCase struct {
	name   string
	change func(*site)
	takes  time.Duration
}

func checkWaits(t *testing.T, wait func(context.Context, *site) error, cases []waitCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, began := newSite(), time.Now()
				c.change(s)

				err := wait(t.Context(), s)

				took := time.Since(began).Truncate(10 * time.Second)
				if took != c.takes || (err != nil) != (c.takes == timeout) {
					t.Errorf("the wait ends after %s with %v; want %s", took, err, c.takes)
				}
			})
		})
	}
}

func TestANodeStaysInTheLoadBalancerOfAService(t *testing.T) {
	wait := func(ctx context.Context, s *site) error { return s.guard().AwaitLeaveServices(ctx, "old", drained()) }

	checkWaits(t, wait, []waitCase{
		{"the replacement is never used", func(*site) {}, timeout},
		{"the cloud does not answer", func(s *site) { s.readErr = cloud.ErrTransient }, timeout},
		{"the API server does not answer", func(s *site) {
			s.listErr = &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusBadGateway}}
		}, timeout},
		{"the load balancer is not the cloud's", func(s *site) { s.readErr = cloud.ErrNotFound }, traffic.Registration},
		{"its targets may not be read", func(s *site) { s.readErr = cloud.ErrDenied }, traffic.Registration},

		{"the replacement is used", func(s *site) { s.targets[1].Health = cloud.TargetHealthy }, 0},
		{"no target was healthy", func(s *site) { s.targets[0].Health = cloud.TargetUnhealthy }, 0},
		{"the node has been excluded by hand", func(s *site) { s.old.Excluded = true }, 0},
		{"the node is broken", func(s *site) { s.old.Ready = false }, 0},
		{"no other node is going to be a target", func(s *site) { s.old.Surged, s.new.Excluded = false, true }, 0},
		{"the Service has never got a load balancer", func(s *site) { s.service.Status = corev1.ServiceStatus{} }, 0},
		{"the Service has only node ports", func(s *site) { s.service.Spec.Type = corev1.ServiceTypeNodePort }, 0},
		{"the targets are pods", func(s *site) { s.targets = []cloud.Target{{ID: "10.0.0.1", Health: cloud.TargetHealthy}} }, 0},
		{"Services may not be listed", func(s *site) {
			s.listErr = &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusForbidden}}
		}, 0},
	})
}

func TestAPodStaysUntilItsSuccessorIsUsed(t *testing.T) {
	wait := func(ctx context.Context, s *site) error { return s.guard().AwaitEviction(ctx, s.pods[0]) }

	withSuccessor := func(s *site) { s.pods = append(s.pods, readyPod("web-2", "new", "10.0.0.2")) }
	local := func(s *site) {
		withSuccessor(s)
		s.service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	toPods := func(s *site) {
		withSuccessor(s)
		s.targets[0].ID, s.targets[1].ID = "10.0.0.1", "10.0.0.2"
	}
	atHostPort := func(s *site, port int32) {
		withSuccessor(s)
		s.service, s.old.BalancedGroup, s.new.BalancedGroup = corev1.Service{}, "asg", "asg"
		for _, p := range s.pods {
			p.Spec.Containers = []corev1.Container{{Ports: []corev1.ContainerPort{{HostPort: port}}}}
		}
	}

	checkWaits(t, wait, []waitCase{
		{"Local", local, timeout},
		{"the targets are pods", toPods, timeout},
		{"a host port behind the group's load balancer", func(s *site) { atHostPort(s, 8080) }, timeout},
		{"Local, unasked", func(s *site) { local(s); s.readErr = cloud.ErrDenied }, traffic.Registration},
		{"Local, unasked, on an older node", func(s *site) { local(s); s.readErr, s.new.Joined = cloud.ErrDenied, s.old.Joined }, traffic.HealthCheck},

		{"Cluster", withSuccessor, 0},
		{"another host port", func(s *site) { atHostPort(s, 9100) }, 0},
		{"Local, and used", func(s *site) { local(s); s.targets[1].Health = cloud.TargetHealthy }, 0},
		{"the successor is a healthy target", func(s *site) { toPods(s); s.targets[1].Health = cloud.TargetHealthy }, 0},
		{"the Service of another namespace", func(s *site) { local(s); s.service.Namespace = "staging" }, 0},
		{"the other pod has long been broken", func(s *site) {
			local(s)
			s.pods[1].Status.Conditions, s.targets[1].Health = nil, cloud.TargetUnhealthy
		}, 0},
	})
}

func TestTheLoadBalancerOfAnIngressKeepsAHealthyTarget(t *testing.T) {
	leave := func(ctx context.Context, s *site) error { return s.guard().AwaitLeaveServices(ctx, "old", drained()) }
	toNodes := func(s *site) { s.putBehindIngress("web", "instance") }
	checkWaits(t, leave, []waitCase{
		{"the new node is never used", toNodes, timeout},
		{"the bindings cannot be listed now", func(s *site) {
			toNodes(s)
			s.bindingErr = &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusBadGateway}}
		}, timeout},

		{"the new node is used", func(s *site) { toNodes(s); s.targets[1].Health = cloud.TargetHealthy }, 0},
		{"the bound Service is gone", func(s *site) { s.putBehindIngress("other", "instance") }, 0},
		{"the bindings may not be listed", func(s *site) {
			toNodes(s)
			s.bindingErr = &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusForbidden}}
		}, 0},
		{"there is no such resource", func(s *site) {
			toNodes(s)
			s.bindingErr = &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusNotFound}}
		}, 0},
	})

	evict := func(ctx context.Context, s *site) error { return s.guard().AwaitEviction(ctx, s.pods[0]) }
	toPods := func(s *site) {
		s.putBehindIngress("web", "ip")
		s.pods = append(s.pods, readyPod("web-2", "new", "10.0.0.2"))
		s.targets[0].ID, s.targets[1].ID = "10.0.0.1", "10.0.0.2"
	}
	checkWaits(t, evict, []waitCase{
		{"the new pod is never used", toPods, timeout},
		{"the target group is in another account", func(s *site) { toPods(s); s.readErr = cloud.ErrNotFound }, traffic.Registration},
		{"the new pod is used", func(s *site) { toPods(s); s.targets[1].Health = cloud.TargetHealthy }, 0},
	})
}

func TestTwoTargetsDoNotBothLeaveBecauseOfEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		s.new.Outdated, s.new.Surged, s.targets[1].Health = true, true, cloud.TargetHealthy
		g := s.guard()

		first := g.AwaitLeaveServices(t.Context(), "old", drained())
		second := g.AwaitLeaveServices(t.Context(), "new", drained())

		if first != nil || second == nil || !strings.Contains(second.Error(), "Service shop/web has no healthy target in place of node new") {
			t.Errorf("the first leaves with %v, and the second with %v", first, second)
		}
	})
}

// A StatefulSet's pod moves to another old node, and later moves again under the same name.
func TestTheSecondWaitOfAPodGetsItsOwnTime(t *testing.T) {
	for name, firstWait := range map[string]time.Duration{"the first was granted": time.Hour, "the first was given up": 30 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite()
				g := s.guard()

				// The other pod's target becomes healthy after a minute.
				evict := func(uid types.UID, patience time.Duration) error {
					leaving, other := readyPod("web-0", "old", "10.0.0.1"), readyPod("web-1", "new", "10.0.0.2")
					leaving.UID = uid
					g.Observe(traffic.Observation{Workers: []traffic.Worker{s.old, s.new}, Pods: []traffic.Pod{traffic.Summarize(leaving), traffic.Summarize(other)}})
					s.targets = []cloud.Target{{ID: "10.0.0.1", Health: cloud.TargetHealthy}, {ID: "10.0.0.2", Health: cloud.TargetInitial}}
					s.healthyAt = time.Now().Add(time.Minute)

					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()

					return g.AwaitEviction(ctx, leaving)
				}

				_ = evict("first", firstWait)
				time.Sleep(20 * time.Minute)

				if err := evict("second", time.Hour); err != nil {
					t.Errorf("the second wait fails: %v", err)
				}
			})
		})
	}
}
