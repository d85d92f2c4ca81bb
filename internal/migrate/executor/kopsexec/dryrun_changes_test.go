package kopsexec_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// changeRecorder finds out what each step of a run changes: from its requests to the API and to AWS, and from observations.
type changeRecorder struct {
	*trace
	setup *setup
	api   http.RoundTripper
	step.Infrastructure

	mu      sync.Mutex
	current plan.StepID
	before  map[string]string        // see [resources]
	changes map[plan.StepID][]string // each as VERB KIND NAME
}

func (r *changeRecorder) record(verb reconcile.Verb, what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changes[r.current] = lists.Union(r.changes[r.current], []string{string(verb) + " " + what})
}

// Step ends the step before s.
func (r *changeRecorder) Step(s plan.Planned) {
	r.trace.Step(s)
	after := resources(r.setup.see().Cloud)
	for name, is := range after {
		if was, existed := r.before[name]; !existed {
			r.record(reconcile.Create, name)
		} else if was != is {
			r.record(reconcile.Update, name)
		}
		delete(r.before, name)
	}
	for name := range r.before {
		r.record(reconcile.Delete, name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current, r.before = s.ID, after
}

// resources describes what an observation shows of the resources that a dry run names, by kind and name.
func resources(o *cloud.Observation) map[string]string {
	all := map[string]string{}
	for _, lb := range o.LoadBalancers {
		for _, l := range lb.Listeners {
			all[fmt.Sprintf("listener %s:%d", lb.Name, l.Port)] = l.Protocol
		}
	}
	for _, g := range o.Groups {
		if !g.Karpenter {
			all["launch template "+g.ID] = g.Template.Hash
		}
	}
	for _, r := range o.Roles {
		for name, document := range r.Policies {
			if name == r.Name {
				all["IAM role "+name] = document
			} else {
				all["IAM policy "+name+" in role "+r.Name] = document
			}
		}
	}
	return all
}

func (r *changeRecorder) Expose(ctx context.Context, want cloud.Exposure) error {
	r.record(reconcile.Update, "load balancer "+strings.TrimPrefix(want.Balancer, "arn:"))
	return r.Infrastructure.Expose(ctx, want)
}

func (r *changeRecorder) Unexpose(ctx context.Context, want cloud.Exposure, before cloud.APIAccess) error {
	r.record(reconcile.Update, "load balancer "+strings.TrimPrefix(want.Balancer, "arn:"))
	return r.Infrastructure.Unexpose(ctx, want, before)
}

// RoundTrip records every write but those of Nodes and pods, which follow from the instances that a dry run names.
func (r *changeRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.api.RoundTrip(request)
	at := request.URL.Path
	if err != nil || request.Method == http.MethodGet || response.StatusCode >= http.StatusBadRequest || strings.Contains(at, "/pods") || strings.Contains(at, "/nodes/") {
		return response, err
	}
	switch resource := strings.TrimSuffix(path.Base(path.Dir(at)), "s"); {
	case request.Method == http.MethodPost:
		r.record(reconcile.Create, strings.TrimSuffix(path.Base(at), "s"))
	case request.Method == http.MethodDelete:
		r.record(reconcile.Delete, describeObject(resource, path.Base(at)))
	case request.Header.Get("Content-Type") == string(types.ApplyYAMLPatchType):
		r.record(reconcile.Create, resource)
	default:
		r.record(reconcile.Update, describeObject(resource, path.Base(at)))
	}
	return response, nil
}

func describeObject(kind, name string) string {
	if kind == "nodeclaim" { // whose names a dry run cannot know
		return kind
	}
	return strings.Replace(kind, "classe", "class", 1) + " " + name
}

// describeChange returns an item of a dry run as a [changeRecorder] would; "" for what the fake AWS does not have.
func describeChange(c reconcile.Change) string {
	switch verb := string(c.Verb) + " "; {
	case slices.Contains([]string{"target group", "security group", "subnet CIDR reservation", "launch template version", "etcd cluster"}, c.Kind):
		return ""
	case c.Kind == "IAM policy":
		return verb + c.Kind + " " + c.Name + " " + c.Detail
	case strings.Contains(c.Kind, " ") || c.Kind == "listener":
		return verb + c.Kind + " " + c.Name
	case c.Verb == reconcile.Create:
		return verb + strings.ToLower(c.Kind)
	default:
		return verb + describeObject(strings.ToLower(c.Kind), path.Base(c.Name))
	}
}

// compareWithDryRun runs a pass, up to the step end if that is set. Each step may change only what its dry run has listed, and
// the pass has to make every change that is listed without a condition.
func (s *setup) compareWithDryRun(f plan.File, api http.RoundTripper, d journal.Direction, end plan.StepID) {
	s.t.Helper()
	r := &changeRecorder{
		trace: &trace{t: s.t}, setup: s, api: api, Infrastructure: s.operator, before: resources(s.see().Cloud), changes: map[plan.StepID][]string{},
	}
	executor := s.executor(f, func(c *kopsexec.Config) {
		c.Kube, c.Infrastructure, c.JoinWithin = kubetest.ClientBy(s.t, "", r), r, 5*time.Minute
	})
	steps := s.dryRun(f, d, executor).Steps
	c := reconcile.Config{Plan: f, Store: s.store, Owner: "test", Direction: d, Executor: executor, Progress: r}
	if end != "" {
		c.Gates, steps = s.until(f, numberOf(f, end)-1), steps[:numberOf(f, end)-1]
	}
	result, err := reconcile.Run(s.t.Context(), c)
	if r.Step(plan.Planned{}); err != nil || result.StepID != end {
		s.t.Fatalf("%s: %+v, %v\n%s", d, result, err, r.trace)
	}
	made := slices.Concat(slices.Collect(maps.Values(r.changes))...)
	for _, step := range steps {
		listed := lists.Map(step.Changes, describeChange)
		for _, change := range r.changes[step.ID] {
			if !slices.Contains(listed, change) {
				s.t.Errorf("%s: the dry run of %s lacks %q; it has %q", d, step.ID, change, listed)
			}
		}
		for n, change := range listed {
			if change != "" && !slices.Contains(made, change) && !strings.Contains(step.Changes[n].Detail, "if ") {
				s.t.Errorf("%s: the dry run of %s has %q, which the run has not done", d, step.ID, change)
			}
		}
	}
}

//tier:full
func TestADryRunNamesTheResourcesThatEachStepChanges(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) (*setup, plan.File, http.RoundTripper){
		"load balancer": func(t *testing.T) (*setup, plan.File, http.RoundTripper) {
			s, _ := fakeSetup(t, nil, "")
			return s, s.plan(cluster.None), s.kube
		},
		"kOps 1.37": func(t *testing.T) (*setup, plan.File, http.RoundTripper) {
			s, _ := fakeSetup(t, nil, "")
			return s, s.planFor(plan.Options{ToKops: kops.Release137}), s.kube
		},
		"Karpenter": func(t *testing.T) (*setup, plan.File, http.RoundTripper) {
			k := karpenterSetup(t, 2)
			return k.setup, k.plan(cluster.None), k
		},
		"floating IPs": func(t *testing.T) (*setup, plan.File, http.RoundTripper) {
			s, _ := listSetup(t)
			return s, s.planFor(plan.Options{Endpoints: plan.Addresses}), s.roles
		},
	} {
		for pass, end := range map[string]plan.StepID{"migration": "", "rollback": plan.StepScrub} {
			t.Run(name+"/"+pass, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s, f, api := start(t)
					s.release(f)
					if s.compareWithDryRun(f, api, journal.Forward, end); end != "" {
						s.compareWithDryRun(f, api, journal.Back, "")
					}
				})
			})
		}
	}
}
