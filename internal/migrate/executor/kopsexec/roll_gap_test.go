package kopsexec_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/gce"
	"github.com/muster-dev/muster/internal/cluster/cloud/hetzner"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// rewriting returns a transport that rewrites the bodies of answers.
func rewriting(next http.RoundTripper, rewrite func(path string, body []byte) []byte) rest.Transport {
	return rest.Transport{Base: roundTripFunc(func(r *http.Request) (*http.Response, error) {
		answer, err := next.RoundTrip(r)
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(answer.Body)
		answer.Body = io.NopCloser(bytes.NewReader(rewrite(r.URL.Path, body)))
		return answer, err
	})}
}

// withoutZone rewrites GCE's aggregated lists as they are while the zone of a group is unreachable.
func withoutZone(t *testing.T, group, path string, body []byte) []byte {
	kind, aggregated := strings.CutPrefix(path, "/projects/golden/aggregated/")
	if !aggregated || kind == "forwardingRules" {
		return body
	}
	var page struct {
		Items map[string]map[string]any `json:"items"`
	}
	if err := json.Unmarshal(body, &page); err != nil {
		t.Error(err)
	}
	zone := page.Items["zones/us-test1-a"]
	zone[kind] = slices.DeleteFunc(zone[kind].([]any), func(item any) bool { return strings.Contains(item.(map[string]any)["name"].(string), group) })
	page.Items["zones/us-test1-c"] = map[string]any{"warning": map[string]any{"code": "UNREACHABLE"}}
	body, _ = json.Marshal(page) // it was decoded from JSON
	return body
}

// While one control-plane node is drained, another dies, and the cloud's answers leave it out.
//
//tier:full
func TestAGapInTheObservationDoesNotHideADeadControlPlaneNode(t *testing.T) {
	t.Parallel()
	const url = "https://cloud.invalid"
	for name, test := range map[string]struct {
		on   cluster.Cloud
		gap  bool
		want string
	}{
		"gce, complete":                            {cluster.GCE, false, "did not pass validation"},
		"gce, its zone is unreachable":             {cluster.GCE, true, "is incomplete"},
		"hetzner, complete":                        {cluster.Hetzner, false, "did not pass validation"},
		"hetzner, one list of servers is not JSON": {cluster.Hetzner, true, "did not pass validation"},
	} {
		on := test.on
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := setupOn(t, gossipOn(t, on, "1").WithGroup(t, "second", cluster.RoleControlPlane, 1).WithGroup(t, "third", cluster.RoleControlPlane, 1), "1.35.2")
				f := s.plan(cluster.None)
				s.reconcileOnce(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepRollControlPlane)-1)}, nil)

				var dead, spoiled atomic.Bool
				const victim = "second" // by its address it is not replaced first
				via := rewriting(s.site, func(path string, body []byte) []byte {
					switch {
					case !dead.Load() || !test.gap:
						return body
					case strings.HasSuffix(path, "/servers") && !spoiled.Swap(true):
						return []byte("<html>a proxy's page</html>")
					}
					return withoutZone(t, victim, path, body)
				})
				var provider cloud.Provider
				provider, err := hetzner.New(hetzner.Config{Cluster: s.name, Token: cloudtest.Secret, Endpoint: url, HTTP: via})
				if on == cluster.GCE {
					login := `{"type": "authorized_user", "refresh_token": "hush", "token_uri": "` + url + `/token"}`
					provider, err = gce.New(gce.Config{Cluster: s.name, Project: cloudtest.GoldenProject, Credentials: []byte(login), Compute: url, Projects: url, Storage: url, HTTP: via})
				}
				if err != nil {
					t.Fatal(err)
				}
				provider = struct{ cloud.Provider }{provider} // as in setupOn

				dieOnCordon := roundTripFunc(func(r *http.Request) (*http.Response, error) {
					answer, err := s.kube.RoundTrip(r)
					cordoned := slices.IndexFunc(s.kube.Nodes(), func(name string) bool { return s.kube.Node(name).Spec.Unschedulable })
					if cordoned < 0 || dead.Swap(true) {
						return answer, err
					}
					for _, g := range s.site.Inside().Groups {
						if id := g.Instances[0].ID; g.Name == victim {
							if id == s.kube.Nodes()[cordoned] {
								t.Errorf("%s is the node that is drained", id)
							}
							s.site.Stop(id)
							n := s.kube.Node(id)
							n.Status.Conditions[0].Status = corev1.ConditionUnknown
							s.kube.PutNode(*n)
							break
						}
					}
					return answer, err
				})
				r, progress := s.reconcileOnce(f, reconcile.Config{}, func(c *kopsexec.Config) {
					c.Provider, c.Kube = provider, kubetest.ClientBy(t, "", dieOnCordon)
					c.Kops.Start = func(_ context.Context, args []string, out io.Writer) error {
						if slices.Contains(args, "--yes") {
							t.Errorf("one of three control-plane nodes is down, and kOps is told to delete %s", args[2])
							return errors.New("the test ends here")
						}
						_, err := io.WriteString(out, "No changes need to be applied\n")
						return err
					}
				})
				if !dead.Load() || r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, test.want) {
					t.Errorf("%+v\n%s", r, progress)
				}
			})
		})
	}
}

func TestAControlPlaneGroupThatTheCloudDoesNotListCountsAsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepCanary)
		var detached atomic.Bool
		s.wantStopWithoutLoss(f, func(c *kopsexec.Config) {
			spyOn(func(string, string) { detached.Store(true) })(c)
			c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) {
				if detached.Load() {
					o.Groups = o.Groups[1:]
				}
			}}
		}, "instance group control-plane-a has 0 of 2 instances")
	})
}

// The gaps are the AWS provider's when one of its calls fails.
func TestNoNodeIsDrainedWhileAWSLeavesPartOfTheClusterUnobserved(t *testing.T) {
	noBalancers := func(o *cloud.Observation) { o.LoadBalancers = nil }
	for name, test := range map[string]struct {
		gap  cloud.Gap
		hide func(*cloud.Observation)
	}{
		"DescribeAutoScalingGroups":       {cloud.Gap{What: cloud.GapScalingGroups}, func(o *cloud.Observation) { o.Groups[0].Desired, o.Groups[1].Desired = 0, 0 }},
		"DescribeInstances":               {cloud.Gap{What: cloud.GapInstances}, func(*cloud.Observation) {}},
		"DescribeLoadBalancers":           {cloud.Gap{What: cloud.GapLoadBalancers}, noBalancers},
		"DescribeTargetGroups, not found": {cloud.Gap{What: cloud.GapLoadBalancers, Absent: true}, noBalancers},
		"DescribeListeners":               {cloud.Gap{What: cloud.GapListeners}, func(o *cloud.Observation) { o.LoadBalancers[0].Listeners = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := slowSetup(t, 2)
				f := s.runToEndOf(plan.StepCanary)
				test.gap.Why = "the call failed"
				var detached atomic.Bool
				s.wantStopWithoutLoss(f, func(c *kopsexec.Config) {
					spyOn(func(string, string) { detached.Store(true) })(c)
					c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) {
						if detached.Load() {
							test.hide(o)
							o.Gaps = append(o.Gaps, test.gap)
						}
					}}
				}, "could not be observed", test.gap.String())
			})
		})
	}
}
