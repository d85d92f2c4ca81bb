package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/probesource"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// These tests go through package runner, as every command does.

// A command is what an operator types for one plan of a setup's cluster.
type command struct {
	*setup
	file     plan.File
	options  runner.Options
	backends runner.Backends
	progress reconcile.Progress
	trace    *trace
	dryRun   bool
	accepted []audit.Acceptance
}

// fakeOperator adds what the runner asks of AWS for other kinds of plan.
type fakeOperator struct {
	cloudOperator
	floatingip.Reserver
	terraformexec.TargetGroups
}

func (s *setup) command(file plan.File, attacher terraformexec.TargetGroups) *command {
	kubeconfig := filepath.Join(s.t.TempDir(), "kubeconfig")
	text := "current-context: lyra\ncontexts: [{name: lyra, context: {cluster: lyra}}]\nclusters: [{name: lyra, cluster: {server: 'http://api.example.net'}}]\n"
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	c := &command{setup: s, file: file, trace: &trace{t: s.t}}
	c.progress = c.trace
	c.options = runner.Options{
		Kops: migratedBy(file), KopsBefore: madeBy(file), Kubeconfig: kubeconfig,
		Interval: s.poll, JoinTimeout: 5 * time.Minute, DrainTimeout: time.Minute, ApplyTimeout: 10 * time.Minute,
	}
	c.backends = runner.Backends{
		Getenv: func(string) string { return "" },
		Cloud:  func(context.Context, *cluster.Cluster, time.Duration) (cloud.Provider, error) { return s.provider, nil },
		AWS: func(context.Context, *cluster.Cluster) (runner.AWSOperator, error) {
			return fakeOperator{cloudOperator: s.operator, TargetGroups: attacher}, nil
		},
		Kops: func(_ context.Context, version, _ string) (*kopsbin.Kops, kops.Release, error) { // a binary is named by its version
			release, err := kops.ParseAnyRelease(version)
			if err != nil {
				return nil, 0, kopsbin.ErrNotFound
			}
			return s.find(version), release, nil
		},
		API:         s.kube,
		Etcd:        func(kube.Config) replace.EtcdProber { return fakeEtcd(nil) },
		Controllers: func(string, []byte, kube.Config) controllerprobe.Prober { return nil },
		Probes: func(context.Context, *rest.Config, string, []probe.Target, time.Duration) (probesource.Operator, []journal.Unmeasured, error) {
			return probesource.Operator{}, nil, errors.New("this cluster has no network")
		},
	}
	return c
}

func (c *command) Say(line string)       { c.trace.Note(line) }
func (c *command) Warn(text string)      { c.trace.Note("warning: " + text) }
func (*command) Busy(string)             {}
func (*command) Audited(verdict.Verdict) {}

func (c *command) open(d journal.Direction) (*runner.Runner, error) {
	h, err := runner.ReadHistory(c.t.Context(), c.store, c.file)
	if err != nil {
		c.t.Fatal(err)
	}
	q := runner.Request{History: h, Store: c.store, Shell: shell.Target{Name: c.name}, Direction: d, Owner: "test", Options: c.options, DryRun: c.dryRun, ListsRefusal: true}
	q.Accepted = c.accepted
	backends := c.backends
	backends.API = c.watchRoles(c.file, !c.dryRun, backends.API)
	return runner.Open(c.t.Context(), q, backends, c)
}

// check returns why the runner refuses the command; nil if it does not.
func (c *command) check(d journal.Direction) error {
	r, err := c.open(d)
	if err == nil {
		r.Close()
	}
	return err
}

// once runs the plan until it ends or waits. With approve, it first approves the step that the run waits at.
func (c *command) once(d journal.Direction, approve bool) (reconcile.Result, error) {
	r, err := c.open(d)
	if err != nil {
		return reconcile.Result{}, err
	}
	defer r.Close()
	consent := r.Consent()
	if approve {
		consent.Approval = &runstate.Request{By: "test"}
		c.answerAboutBackups(c.file)
	}
	return r.Run(c.t.Context(), consent, nil, c.progress)
}

// until runs the plan, and approves every step before the one with an ID. It returns the result of the last process.
func (c *command) until(d journal.Direction, id plan.StepID) reconcile.Result {
	c.t.Helper()
	for approve := false; ; {
		result, err := c.once(d, approve)
		if err != nil || result.Ended == runstate.EndedStopped {
			c.t.Fatalf("%+v, %v\n%s", result, err, c.trace)
		}
		if result.Ended != runstate.EndedWaiting || result.StepID == id {
			return result
		}
		if approve = result.Prompt != nil; !approve {
			c.options.Confirmed = []string{string(result.StepID)}
		}
	}
}

func (c *command) wantEnd(d journal.Direction, ended string, mode cluster.DNSMode) {
	c.t.Helper()
	result := c.until(d, "")
	seen := c.see()
	if old := generations(seen.Cloud)[cloud.GenerationOld]; result.Ended != ended || old > 0 || seen.Audit().DNSMode() != mode {
		c.t.Errorf("%+v, with %d outdated nodes in DNS mode %s; want %s in %s\n%s", result, old, seen.Audit().DNSMode(), ended, mode, c.trace)
	}
}

// checkMigrationAndRollback migrates one cluster, and rolls back another once its workers are replaced.
func checkMigrationAndRollback(t *testing.T, newCommand func(*testing.T) *command) {
	t.Run("migration", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := newCommand(t)
			waits := c.until(journal.Forward, plan.StepRollControlPlane)
			if facts := waits.Prompt.Lines(runstate.Commands{}, shell.Line{}).String(); !strings.Contains(facts, "etcd cluster main has no backup") {
				t.Errorf("the approval does not mention the backups:\n%s", facts)
			}
			c.wantEnd(journal.Forward, runstate.EndedDone, cluster.None)
		})
	})
	t.Run("rollback", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := newCommand(t)
			c.until(journal.Forward, plan.StepRollControlPlane)
			c.wantEnd(journal.Back, runstate.EndedRolledBack, cluster.Gossip)
		})
	})
}

// withEtcd gives the cluster the etcd cluster main, without a backup.
func (s *setup) withEtcd() *setup {
	s.markEtcdCreated("main")
	s.editObject("config", "  subnets:", "  etcdClusters: [{name: main}]\n  subnets:")
	return s
}

func commandViaKops(t *testing.T) *command {
	s, _ := slowSetup(t, 2)
	return s.withEtcd().command(s.plan(cluster.None), nil)
}

func TestTheRunnerMigratesAndRollsBackWithKops(t *testing.T) {
	checkMigrationAndRollback(t, commandViaKops)
}

func TestARollbackAfterTheEndIsRefusedWithOnlyItsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		c.wantEnd(journal.Forward, runstate.EndedDone, cluster.None)
		if _, err := c.once(journal.Back, false); !errors.As(err, new(*reconcile.RefusedError)) || !strings.HasSuffix(err.Error(), "which a rollback needs") {
			t.Errorf("got %v, want a refusal that ends with its reason", err)
		}
	})
}

func TestTheRunnerStopsIfACanaryWouldLoseItsHostsEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 2)
		s.editObject("instancegroup/nodes-a", "spec:\n", "spec:\n  image: ami-0123\n")
		c := s.command(s.plan(cluster.None), nil)
		s.kube.Mux.HandleFunc("GET /api/v1/nodes/{name}/proxy/logs/cloud-init.log", func(w http.ResponseWriter, _ *http.Request) {
			if strings.Contains(c.trace.String(), string(plan.StepCanary)) {
				fmt.Fprint(w, "Rendering content of '/etc/cloud/templates/hosts.debian.tmpl' using renderer jinja")
			}
		})
		if result, err := c.once(journal.Forward, false); err != nil || result.StepID != plan.StepRollWorkers || !strings.Contains(result.Why, "MU506") {
			t.Errorf("%+v, %v\n%s", result, err, c.trace)
		}
	})
}

func TestARememberedKopsThatDoesNotFitIsPassedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		c.until(journal.Forward, plan.StepRollControlPlane)
		before := c.options.KopsBefore
		c.options.KopsBefore, c.options.Remembered.KopsBefore = "truncated", true
		if result, err := c.once(journal.Forward, false); err != nil || result.Ended != runstate.EndedWaiting {
			t.Errorf("a resume with a broken --kops-before: %+v, %v", result, err)
		}
		c.options.KopsBefore, c.options.Kops = before, before
		if _, err := c.open(journal.Back); !errors.As(err, new(*runner.InputError)) {
			t.Errorf("a wrong --kops that the operator has passed: %v", err)
		}
		c.options.Remembered.Kops = true
		c.wantEnd(journal.Back, runstate.EndedRolledBack, cluster.Gossip)
	})
}

func TestTheRunnerDoesNotBeginIfKopsCannotPreview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := commandViaKops(t)
		c.find = func(version string) *kopsbin.Kops {
			return &kopsbin.Kops{Path: "kops", Version: version, Start: func(context.Context, []string, io.Writer) error { return errors.New("exit status 1") }}
		}
		refusal := c.check(journal.Forward)
		c.dryRun = true
		r, err := c.open(journal.Forward)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		p, _ := r.Preview(t.Context(), false)
		if err := refusal; err == nil || !strings.HasPrefix(err.Error(), "could not check ") || !slices.Contains(p.Missing, err.Error()) {
			t.Errorf("the run: %v; the preview lacks %q", err, p.Missing)
		}
	})
}

// countingProvider counts the observations of a cloud.
type countingProvider struct {
	cloud.Provider
	observations *int
}

func (p countingProvider) Observe(ctx context.Context) (*cloud.Observation, error) {
	*p.observations++
	return p.Provider.Observe(ctx)
}

func TestAllStepsOfADryRunShareOneObservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, observations := commandViaKops(t), 0
		c.backends.Cloud = func(context.Context, *cluster.Cluster, time.Duration) (cloud.Provider, error) {
			return countingProvider{c.provider, &observations}, nil
		}
		r, err := c.open(journal.Forward)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()

		for range 2 { // the second must not use the observation of the first
			time.Sleep(time.Second)
			observations = 0
			p, err := r.Preview(t.Context(), false)
			if err != nil || len(p.Steps) < 10 || observations != 1 {
				t.Errorf("a dry run of %d steps made %d observations, with the error %v; want one", len(p.Steps), observations, err)
			}
		}
	})
}
