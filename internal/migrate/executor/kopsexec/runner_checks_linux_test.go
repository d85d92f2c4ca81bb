package kopsexec_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// overwrite changes an object of the state store, and returns what undoes that.
func (s *setup) overwrite(key, text string) (undo func()) {
	before, err := s.store.Get(s.t.Context(), key)
	s.write(key, []byte(text))
	return func() {
		if s.write(key, before.Data); err != nil {
			s.store.Delete(s.t.Context(), key, store.Any)
		}
	}
}

// forbidding is an API server that denies some requests.
type forbidding struct {
	http.RoundTripper
	denies func(*http.Request) bool
}

func (f forbidding) RoundTrip(r *http.Request) (*http.Response, error) {
	if !f.denies(r) {
		return f.RoundTripper.RoundTrip(r)
	}
	const status = `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403,"message":"forbidden by the test"}`
	return &http.Response{StatusCode: http.StatusForbidden, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(status))}, nil
}

func (c *command) observeWith(edit func(*cloud.Observation)) {
	c.backends.Cloud = func(context.Context, *cluster.Cluster, time.Duration) (cloud.Provider, error) {
		return editedProvider{c.provider, edit}, nil
	}
}

// runnerFaults has what each of [runner.Checks] refuses, and the ways that it lets pass. The function gets a copy of the command, and
// returns what undoes its changes to the cluster, or nil.
var runnerFaults = map[string]struct {
	refusal string
	passes  []runner.Way
	cause   func(*command) (undo func())
}{
	"Muster can run the plan": {"cannot run this plan on", []runner.Way{runner.Abort}, func(c *command) func() {
		c.file.Problem.Cloud, c.file.Problem.Endpoints = cluster.Hetzner, plan.Addresses
		return nil
	}},
	"the flags fit the plan": {"want the address of a module", nil, func(c *command) func() {
		c.options.Terraform.Module = "kops"
		return nil
	}},
	"the lifecycle overrides fit the spec": {"leave out LaunchTemplate", nil, func(c *command) func() {
		c.options.Overrides = []string{"LaunchTemplate=Ignore"}
		return nil
	}},
	"the cloud account has the cluster": {"this cloud account has no instance group", nil, func(c *command) func() {
		c.observeWith(func(o *cloud.Observation) { o.Groups = nil })
		return nil
	}},
	"the kubeconfig leads to the cluster": {"none of its Nodes is an instance of that cluster", nil, func(c *command) func() {
		other := kubetest.New()
		other.PutNode(kubetest.ReadyNode("i-of-another-cluster", "us-east-1a"))
		c.backends.API = other
		return nil
	}},
	"the kubeconfig's user has the permissions": {"create on pods/eviction", []runner.Way{runner.Abort, runner.PrintedCommands}, func(c *command) func() {
		c.kube.DenyInReviews("create pods/eviction")
		return func() { c.kube.DenyInReviews() }
	}},
	"kOps keeps the cluster's credentials": {"kOps would copy this shell's S3_", []runner.Way{runner.Abort, runner.PrintedCommands}, func(c *command) func() {
		c.backends.Getenv = func(name string) string {
			return map[string]string{"S3_ENDPOINT": "https://s3.example.net", "S3_ACCESS_KEY_ID": "mine"}[name]
		}
		return c.overwrite(store.Paths(c.name).EtcdManifest("main", "control-plane-a"), "spec: {containers: [{env: [{name: S3_ACCESS_KEY_ID, value: theirs}]}]}")
	}},
	"kOps may change the launch templates": {
		"lack ec2:CreateLaunchTemplateVersion",
		[]runner.Way{runner.Rollback, runner.Abort, runner.WithTerraform, runner.PrintedCommands, runner.NoUpdateLeft},
		denyTemplateWrites,
	},
	"the named binaries work": {"--kops-before: ", []runner.Way{runner.PrintedCommands}, func(c *command) func() {
		c.options.KopsBefore = "truncated"
		return nil
	}},
	"the executor accepts its options": {"--ignore-pod: ", nil, func(c *command) func() {
		c.options.IgnorePods = []string{"no-namespace"}
		return nil
	}},
	"kOps has no harmful regression": {"can lose access", []runner.Way{runner.Rollback, runner.Abort}, func(c *command) func() {
		key := store.Paths(c.name).Config()
		c.options.Kops = "1.36.0"
		return c.overwrite(key, strings.Replace(string(c.read(key)), "  subnets:", "  authentication: {aws: {backendMode: CRD}}\n  subnets:", 1))
	}},
	"the run's records can be read": {"shown.json: the file is damaged", []runner.Way{runner.Abort}, func(c *command) func() {
		return c.overwrite(runstate.Key(c.name, runstate.RunID(c.file), "shown.json"), `{"kops":`)
	}},
	"the previous kOps can start etcd": {"can have version 3.5.31", []runner.Way{runner.Start, runner.Resume, runner.Abort}, func(c *command) func() {
		c.options.KopsBefore = "1.35.1"
		return c.overwrite(store.Paths(c.name).CompletedSpec(), "kind: Cluster\nspec:\n  etcdClusters:\n  - {name: main, version: 3.5.31}\n")
	}},
	"Auto Scaling keeps the restored nodes": {"cannot roll back", []runner.Way{runner.Start, runner.Resume, runner.Abort}, func(c *command) func() {
		c.observeWith(func(o *cloud.Observation) {
			g := &o.Groups[0]
			g.HealthCheckType, g.Instances[0].Boot = "ELB", &cloud.BootConfig{KopsVersion: kopstest.Version}
		})
		return nil
	}},
	"the API server admits the probe pods": {"forbidden by the test", []runner.Way{runner.Resume, runner.Rollback, runner.Abort, runner.PrintedCommands}, func(c *command) func() {
		c.backends.API = forbidding{c.kube, func(r *http.Request) bool {
			return r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/pods")
		}}
		return nil
	}},
	"the audit and kOps's previews have no blocker": {"spec.example: Required value", []runner.Way{runner.Resume, runner.Rollback, runner.Abort}, func(c *command) func() {
		c.backends.Kops = func(_ context.Context, version, _ string) (*kopsbin.Kops, kops.Release, error) {
			release, err := kops.ParseAnyRelease(version)
			return &kopsbin.Kops{Path: version, Version: version, Start: func(_ context.Context, _ []string, out io.Writer) error {
				fmt.Fprintln(out, "Error: spec.example: Required value")
				return errors.New("exit status 1")
			}}, release, err
		}
		return nil
	}},
}

// refusals returns why the runner refuses a command, or what its dry run lists instead.
func (c *command) refusals(d journal.Direction) string {
	r, err := c.open(d)
	if err != nil {
		return err.Error()
	}
	defer r.Close()
	if !c.dryRun {
		return ""
	}
	p, err := r.Preview(c.t.Context(), false)
	return fmt.Sprint(p.Refused, p.Missing, p.Denied, err)
}

//tier:full
func TestEachCheckAppliesToEachWayIntoARun(t *testing.T) {
	if len(runnerFaults) != len(runner.Checks) {
		t.Errorf("there are %d checks, and faults for %d", len(runner.Checks), len(runnerFaults))
	}
	for executor, newCommand := range map[runner.Way]func(*testing.T) *command{
		runner.WithKops: commandViaKops, runner.WithTerraform: commandViaTerraform, runner.PrintedCommands: commandViaPrintedCommands,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCommand(t)
			c.tryEachFault(journal.Forward, runner.Start, executor)
			c.until(journal.Forward, plan.StepRollControlPlane)
			c.release(c.file)
			c.tryEachFault(journal.Forward, runner.Resume, executor, runner.NoUpdateLeft)
			c.tryEachFault(journal.Back, runner.Rollback, executor)
			c.tryEachFault(journal.Abort, runner.Abort, executor)
		})
	}
}

func (c *command) tryEachFault(d journal.Direction, ways ...runner.Way) {
	if err := c.check(d); err != nil {
		c.t.Fatalf("%v: the healthy cluster is refused: %v", ways, err)
	}
	for _, check := range runner.Checks {
		fault, known := runnerFaults[check.Name]
		if !known {
			c.t.Fatalf("the check %q has no fault", check.Name)
		}
		passes := slices.ContainsFunc(ways, func(w runner.Way) bool { return slices.Contains(fault.passes, w) })
		hasReason := slices.ContainsFunc(ways, func(w runner.Way) bool { return check.Except[w] != "" })
		if hasReason != passes {
			c.t.Errorf("%v: the check %q has a reason not to apply: %t; want %t", ways, check.Name, hasReason, passes)
		}
		faulty := *c
		undo := fault.cause(&faulty)
		for _, faulty.dryRun = range []bool{false, true} {
			passes := passes || faulty.dryRun && check.Except[runner.DryRun] != ""
			if got := faulty.refusals(d); strings.Contains(got, fault.refusal) == passes {
				c.t.Errorf("%v, dry run %t: the check %q should let the run pass: %t; got %q", ways, faulty.dryRun, check.Name, passes, got)
			}
		}
		if undo != nil {
			undo()
		}
	}
}

func TestARollbackThatBringsTheAPIBackIsNotHeldUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		kubeconfig, _ := os.ReadFile(c.options.Kubeconfig) // only a server with TLS is recognized while it is down
		os.WriteFile(c.options.Kubeconfig, bytes.Replace(kubeconfig, []byte("http:"), []byte("https:"), 1), 0o600)
		c.until(journal.Forward, plan.StepRollControlPlane)
		runnerFaults["the kubeconfig's user has the permissions"].cause(c)
		runnerFaults["the run's records can be read"].cause(c)
		c.kube.Break(true)
		if err := c.check(journal.Back); err != nil {
			t.Error(err)
		}
	})
}

func TestARunGoesOnOnceItsDamagedRecordIsDeleted(t *testing.T) {
	for _, d := range []journal.Direction{journal.Forward, journal.Back} {
		synctest.Test(t, func(t *testing.T) {
			c := commandViaKops(t)
			c.until(journal.Forward, plan.StepRollControlPlane)
			c.release(c.file)
			for name, text := range map[string]string{"shown.json": `{"kops":`, "etcd.json": "{}", "balancer.json": ""} {
				c.overwrite(runstate.Key(c.name, runstate.RunID(c.file), name), text)
				_, key, _ := strings.Cut(c.refusals(d), " rm s3://kops-state/")
				if err := c.store.Delete(t.Context(), key, store.Any); err != nil || !strings.HasSuffix(key, name) {
					t.Fatalf("the command deletes %q: %v", key, err)
				}
			}
			if result := c.until(d, ""); result.Stop.Cause != "" {
				t.Errorf("the %s has not ended: %+v", d.Label(), result)
			}
		})
	}
}

func TestADeniedDrainStopsAtOnceAndIsNotUrgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		c.until(journal.Forward, plan.StepRollControlPlane)
		c.options.DrainTimeout = 15 * time.Minute
		c.backends.API = forbidding{c.kube, func(r *http.Request) bool { return r.Method == http.MethodPatch }} // as a webhook may
		began := time.Now()
		result, err := c.once(journal.Forward, true)
		if took := time.Since(began); err != nil || result.Stop.Cause != runstate.CauseDenied || result.Stop.Urgent || took > 2*time.Minute || strings.Contains(c.trace.String(), "retrying") {
			t.Errorf("after %v: %+v, %v\n%s", took, result, err, c.trace)
		}
	})
}

func TestALossOfDataStopsPrintedCommandsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaPrintedCommands(t)
		c.until(journal.Forward, plan.StepRollControlPlane)
		time.AfterFunc(90*time.Second, c.kube.RecreateNamespace)
		if result, err := c.once(journal.Forward, true); err != nil || result.Stop.Cluster != runstate.EtcdDataLost {
			t.Errorf("%+v, %v\n%s", result, err, c.trace)
		}
	})
}
