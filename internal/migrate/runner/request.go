package runner

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// A Request is what the operator has asked for.
type Request struct {
	// History has the plan, and its journal as the caller has read it.
	History History
	// Store may be a draft, which a migration commits when it begins.
	Store store.Store
	// State is the state store's URL, as kOps gets it.
	State string
	// Shell names the cluster, and is how suggested commands reach it.
	Shell shell.Target
	// DryRun means that the plan is only previewed. What a run would need is then listed, and is no error.
	DryRun bool
	// ListsRefusal makes a dry run list why the run would be refused, too.
	ListsRefusal bool

	// These are as in [reconcile.Config].
	Direction            journal.Direction
	To                   int
	Owner, BinaryVersion string
	Wait, EndForApproval bool
	Until                time.Time
	Gates                []reconcile.Gate

	Options
	FloatingIPs FloatingIPs
	// ReplaceCredentials lets kOps copy other cloud credentials into the cluster than it has.
	ReplaceCredentials bool
	Accepted           []audit.Acceptance
	// Verdict is the audit from which the plan was just made. If it is nil, a migration that has not begun is audited again.
	Verdict *verdict.Verdict
	// Lab takes the place of a cluster in a cloud.
	Lab *Lab
}

// FloatingIPs configures a plan that was made with --endpoints list.
type FloatingIPs = floatingip.Config

// A Lab is a simulated cluster, which needs no verification.
type Lab struct {
	Executor     reconcile.Executor
	ProbeSources []probe.ProbeSource
}

// Options configure the executor and the probes. Which of them apply depends on the plan, which names its executor.
type Options struct {
	// Kops migrates, and KopsBefore rolls back.
	Kops, KopsBefore string
	// Overrides are the operator's lifecycle overrides, and Allow the resources whose change the operator accepts.
	Overrides, Allow    []string
	Kubeconfig, Context string
	// Route is taken by every request to the cluster's API.
	Route *kube.Route
	// Remembered says which options are from an earlier start, and not from the operator's command.
	Remembered Remembered

	// TargetDir is where kOps writes the files for Terraform.
	TargetDir string
	Terraform Terraform
	// Confirmed has the IDs of steps that the operator has done, and whose result cannot be observed.
	Confirmed []string

	ProbeImage string
	IgnorePods []string

	ProbeInterval, Interval, MaxOutage      time.Duration
	JoinTimeout, DrainTimeout, ApplyTimeout time.Duration
	MinReady, PostDrainDelay                time.Duration
}

// Remembered options are only a preference: one that does not fit is passed over.
type Remembered struct{ Context, Kops, KopsBefore bool }

// Kube returns how the cluster's API is reached.
func (o Options) Kube() kube.Config {
	return kube.Config{Kubeconfig: o.Kubeconfig, Context: o.Context, Route: o.Route}
}

// Reader returns how the fixes of findings reach the cluster that t names.
func (o Options) Reader(t shell.Target) shell.Target {
	t = t.WithKops(o.KopsBefore)
	t.LifecycleOverrides = strings.Join(o.Overrides, ",")
	return t
}

// CheckOverrides refuses lifecycle overrides that do not fit a spec.
func (o Options) CheckOverrides(s kops.Spec) error {
	for _, item := range o.Overrides {
		if err := s.CheckOverride(item); err != nil {
			return inputErrorf("--lifecycle-overrides: %w", err)
		}
	}
	return nil
}

// CheckIgnorePods refuses a pattern that names no pod.
func (o Options) CheckIgnorePods() error {
	for _, pattern := range o.IgnorePods {
		if err := replace.CheckPodPattern(pattern); err != nil {
			return inputErrorf("--ignore-pod: %w", err)
		}
	}
	return nil
}

// A Reporter is told what [Open] finds, as it goes.
type Reporter interface {
	// Say is called with a line that the operator should see, and Warn with a warning.
	Say(line string)
	Warn(text string)
	// Busy is told what Open is waiting for, such as "Checking that the flags fit the plan". Any goroutine may call it.
	Busy(doing string)
	// Audited is called if the cluster was audited again.
	Audited(verdict.Verdict)
}

func (r *Runner) warnf(format string, args ...any) { r.reporter.Warn(fmt.Sprintf(format, args...)) }

// An InputError says that something that the operator has provided is missing or invalid. Nothing was changed.
type InputError struct{ Err error }

func (e *InputError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *InputError) Unwrap() error { return e.Err }

func inputErrorf(format string, args ...any) error { return &InputError{fmt.Errorf(format, args...)} }
