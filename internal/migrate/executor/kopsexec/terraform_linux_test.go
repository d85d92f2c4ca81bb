package kopsexec_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/manualexec"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/tfbin"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// fakeTofu records its calls in the root module, where it also finds what to print. It changes no cloud.
const fakeTofu = `#!/bin/sh
cd "${1#-chdir=}"; shift
echo "$*" >> calls
case $1 in
init) mkdir .terraform;;
version) echo 'OpenTofu v1.11.5';;
state) cat state;;
show) cat plan.json;;
apply) if [ -e fail ]; then rm fail; echo 'Error: creating Listener: AccessDenied' >&2; exit 1; fi;;
esac
`

const (
	listenerAddress = "aws_lb_listener.api-lyra-k8s-local-3988"
	workersAddress  = "aws_autoscaling_group.nodes-a-lyra-k8s-local"
)

// terraformSetup is lyra with a plan via Terraform, a kOps that generates a few files, and fakeTofu.
type terraformSetup struct {
	*setup
	file      plan.File
	config    terraformexec.Config
	addresses []string // of the generated resources
	generated []string // the version and the arguments of each run of kOps
	attached  int
}

func newTerraformSetup(t *testing.T) *terraformSetup {
	t.Helper()
	base, _ := fakeSetup(t, nil, "")
	s := withFakeTerraform(base)
	s.release(s.file)
	return s
}

func withFakeTerraform(base *setup) *terraformSetup {
	s := &terraformSetup{setup: base, file: base.planFor(plan.Options{To: cluster.None, Via: plan.Terraform})}
	dir := base.t.TempDir()
	s.config = terraformexec.Config{Binary: &tfbin.Binary{Path: filepath.Join(dir, "tofu"), Root: dir}, Dir: dir, Plan: plan.IDs(s.file.Steps), TargetGroups: s}
	s.find = func(version string) *kopsbin.Kops {
		return &kopsbin.Kops{Path: "kops", Version: version, Start: func(_ context.Context, args []string, out io.Writer) error {
			if !slices.Contains(args, "--target=terraform") {
				return errors.New("this kOps only generates files")
			}
			s.generated = append(s.generated, version+" "+strings.Join(args, " "))
			s.generate(version)
			fmt.Fprintf(out, "Terraform output has been placed into %s\n\nChanges may require instances to restart: kops rolling-update cluster\n", dir)
			return nil
		}}
	}
	s.write("tofu", fakeTofu)
	s.write("state", workersAddress+"\n")
	s.generate("1.35.2")
	s.plans(nil)
	return s
}

// AttachTargetGroups also stands for the listener that fakeTofu does not create.
func (s *terraformSetup) AttachTargetGroups(ctx context.Context, balancer string) error {
	s.attached++
	return s.operator.Expose(ctx, cloud.Exposure{Balancer: balancer})
}

func (s *terraformSetup) AttachNewBalancer(context.Context) error {
	s.attached++
	return nil
}

func (s *terraformSetup) write(name, text string) {
	path := filepath.Join(s.config.Dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *terraformSetup) read(name string) string {
	data, _ := os.ReadFile(filepath.Join(s.config.Dir, name))
	return string(data)
}

// generate writes files from the stored spec. As with the real kOps 1.36, workers get no addresses.
func (s *terraformSetup) generate(version string) {
	var config strings.Builder
	s.addresses = nil
	resource := func(address, body string) {
		typ, name, _ := strings.Cut(address, ".")
		fmt.Fprintf(&config, "resource %q %q {\n  %s\n}\n", typ, name, body)
		s.addresses = append(s.addresses, address)
	}
	object := func(name, key, content string) {
		file := "data/aws_s3_object_" + name + "_content"
		s.write(file, content)
		resource("aws_s3_object."+strings.ReplaceAll(name, ".", "-"), fmt.Sprintf("content = file(\"${path.module}/%s\")\n  key = %q", file, s.name+"/"+key))
	}
	spec, err := s.store.Get(s.t.Context(), store.Paths(s.name).Config())
	if err != nil {
		s.t.Fatal(err)
	}
	object("cluster-completed.spec", "cluster-completed.spec", string(spec.Data))
	object("kops-version.txt", "kops-version.txt", version)
	object("lyra.k8s.local-addons-bootstrap", "addons/bootstrap-channel.yaml", "kind: Addons\n")
	resource(listenerAddress, "port = 3988")
	resource("aws_iam_role_policy.nodes-lyra-k8s-local", `name = "nodes.lyra.k8s.local"`)
	const nodeConfig = "Assets:\n  amd64: []\n"
	sum := sha256.Sum256([]byte(nodeConfig))
	for _, u := range []awstest.UserData{members, workers} {
		u.Cluster, u.Release, u.Hash, u.ByName = s.name, version, base64.StdEncoding.EncodeToString(sum[:]), u.Role == "Node" && version == kopstest.Version
		name, file := u.Group+"-lyra-k8s-local", "data/aws_launch_template_"+u.Group+"_user_data"
		s.write(file, u.String())
		resource("aws_launch_template."+name, `user_data = filebase64("${path.module}/`+file+`")`)
		resource("aws_autoscaling_group."+name, "id = aws_launch_template."+name+".id")
		object("nodeupconfig-"+u.Group, "igconfig/"+strings.ToLower(u.Role)+"/"+u.Group+"/nodeupconfig.yaml", nodeConfig)
	}
	s.write("kubernetes.tf", config.String())
}

// plans sets what Terraform's next plans do, by address.
func (s *terraformSetup) plans(actions map[string]string) {
	var changes []any
	for _, address := range s.addresses {
		typ, name, _ := strings.Cut(address, ".")
		action, ok := actions[address]
		if !ok {
			action = "no-op"
		}
		changes = append(changes, map[string]any{"address": address, "mode": "managed", "type": typ, "name": name, "change": map[string]any{"actions": []string{action}}})
	}
	data, _ := json.Marshal(map[string]any{"format_version": "1.2", "planned_values": struct{}{}, "resource_changes": changes})
	s.write("plan.json", string(data))
}

// calls returns Terraform's subcommands since it was last called.
func (s *terraformSetup) calls() string {
	var all []string
	for line := range strings.Lines(s.read("calls")) {
		all = append(all, strings.Fields(line)[0])
	}
	s.write("calls", "")
	return strings.Join(all, " ")
}

// newProcess returns the executor of a new process.
func (s *terraformSetup) newProcess() *kopsexec.Executor {
	return s.executor(s.file, func(c *kopsexec.Config) { c.Terraform = &s.config })
}

// action returns the one action of a step, as a new process sees it.
func (s *terraformSetup) action(id plan.StepID) reconcile.Action {
	s.t.Helper()
	actions, err := s.newProcess().Actions(s.t.Context(), plan.Planned{ID: id})
	if err != nil || len(actions) != 1 {
		s.t.Fatalf("%s has the actions %v: %v; want one", id, actions, err)
	}
	return actions[0]
}

// runUntil runs the plan until a step begins or something stops it.
func (s *terraformSetup) runUntil(id plan.StepID, e reconcile.Executor) (reconcile.Result, *trace) {
	ctx, interrupt := context.WithCancel(s.t.Context())
	defer interrupt()
	progress := &trace{t: s.t}
	result, _ := reconcile.Run(ctx, reconcile.Config{Plan: s.file, Store: s.store, Executor: e, Owner: "test", Progress: interruptAt{progress, id, interrupt}})
	return result, progress
}

type interruptAt struct {
	*trace
	step      plan.StepID
	interrupt func()
}

func (p interruptAt) Step(s plan.Planned) {
	if p.trace.Step(s); s.ID == p.step {
		p.interrupt()
	}
}

func TestTerraformAppliesNothingWithoutTheMarkerOfEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.backUpEtcd()
		s.plans(map[string]string{listenerAddress: "create"})
		s.expireEtcdMarker()
		expose := func(wantCalls string, wantGenerated int) {
			t.Helper()
			err := s.action(plan.StepExpose).Do(t.Context(), func(line string) {
				if strings.Contains(line, "-target flag") { // the marker expires while Terraform plans
					s.expireEtcdMarker()
				}
			})
			if calls := s.calls(); err == nil || !strings.Contains(err.Error(), markerIsMissing) || calls != wantCalls || len(s.generated) != wantGenerated {
				t.Errorf("got %v, after Terraform's %q and kOps's %q", err, calls, s.generated)
			}
		}
		expose("", 0)
		s.markEtcdCreated("main")
		expose("plan show", 1)
	})
}

func TestARefusedTerraformPlanStopsTheRunWithNothingApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.plans(map[string]string{listenerAddress: "create", workersAddress: "update"})
		result, progress := s.runUntil(plan.StepProve, s.newProcess())
		for _, want := range []string{"nothing was applied", workersAddress + " belongs to the later step update-workers", "--allow-change"} {
			if result.Ended != runstate.EndedStopped || !strings.Contains(result.Why, want) {
				t.Errorf("it ended %s: %s; want it stopped with %q\n%s", result.Ended, result.Why, want, progress)
			}
		}
		if calls := s.calls(); calls != "plan show" || s.attached > 0 {
			t.Errorf("it ran %s, and attached %d times", calls, s.attached)
		}

		s.config.Allow = []string{workersAddress}
		if result, progress = s.runUntil(plan.StepProve, s.newProcess()); result.Ended != runstate.EndedInterrupted || s.calls() != "plan show apply" || s.attached != 1 {
			t.Errorf("with --allow-change it ended %s: %s\n%s", result.Ended, result.Why, progress)
		}
		if strings.Contains(progress.String(), "rolling-update") {
			t.Errorf("it passed on kOps's advice:\n%s", progress)
		}
	})
}

func TestAStepWhoseApplyFailedIsAppliedAgainAlthoughTheClusterShowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.plans(map[string]string{listenerAddress: "create"})
		s.write("fail", "")
		if result, _ := s.runUntil(plan.StepProve, s.newProcess()); !strings.Contains(result.Why, "tofu apply: exit status 1: creating Listener: AccessDenied") {
			t.Fatalf("it ended %s: %s", result.Ended, result.Why)
		}
		s.calls()
		if err := s.operator.Expose(t.Context(), cloud.Exposure{Balancer: "arn:api-lyra"}); err != nil {
			t.Fatal(err)
		}
		if result, progress := s.runUntil(plan.StepProve, s.newProcess()); result.Ended != runstate.EndedInterrupted || s.calls() != "plan show apply" {
			t.Errorf("the resume did not apply; it ended %s: %s\n%s", result.Ended, result.Why, progress)
		}
	})
}

func TestADryRunNamesTheCommandsOfATerraformStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.plans(map[string]string{listenerAddress: "create"})
		expose := s.dryRun(s.file, journal.Forward, s.newProcess()).Steps[0]
		expose.Commands = slices.DeleteFunc(expose.Commands, func(line string) bool { return !strings.HasPrefix(line, "  ") })
		if len(expose.Commands) != 3 || len(expose.Changes) == 0 || len(s.generated) > 0 || s.calls() != "" {
			t.Fatalf("the dry run has %+v, and ran kops %q", expose, s.generated)
		}
		s.runUntil(plan.StepProve, s.newProcess())
		if want := "  kops" + strings.TrimPrefix(s.generated[0], kopstest.Version) + " &&"; expose.Commands[0] != want || s.calls() != "plan show apply" {
			t.Errorf("the dry run has %q; the run used %q", expose.Commands[0], want)
		}
		for n, verb := range []string{"plan", "apply"} {
			if want := "  " + s.config.Binary.Path + " -chdir=" + s.config.Dir + " " + verb; !strings.HasPrefix(expose.Commands[n+1], want) {
				t.Errorf("the dry run has %q; want %s", expose.Commands[n+1], want)
			}
		}
	})
}

// The same is left by a crash between the apply and the attachment.
func TestMusterTakesOverAStepThatTheOperatorHasHalfDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		waiting := manualexec.New(manualexec.Config{Problem: s.file.Problem, Observe: s.newProcess().ObserveCluster, Within: time.Minute})
		if result, _ := s.runUntil(plan.StepProve, waiting); result.Ended != runstate.EndedStopped {
			t.Fatalf("without --terraform it ended %s: %s", result.Ended, result.Why)
		}
		result, progress := s.runUntil(plan.StepProve, s.newProcess())
		if calls := s.calls(); result.Ended != runstate.EndedInterrupted || calls != "plan show" || s.attached != 1 {
			t.Errorf("it ran %s, attached %d times, and ended %s: %s\n%s", calls, s.attached, result.Ended, result.Why, progress)
		}
	})
}

func TestWorkersAreAppliedFromPatchedFilesAndAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		for _, id := range []plan.StepID{plan.StepSetNone, plan.StepUpdateWorkers} {
			if err := s.action(id).Do(t.Context(), func(string) {}); err != nil {
				t.Fatal(err)
			}
		}
		if userData := s.read("data/aws_launch_template_nodes-a_user_data"); !strings.Contains(userData, "APIServerIPs:\n- "+awstest.BalancerAddress) {
			t.Errorf("the workers have no addresses:\n%s", userData)
		}
		if calls := s.read("calls"); !strings.Contains(calls, "-target="+workersAddress) || strings.Contains(calls, "control-plane") {
			t.Errorf("it ran:\n%s", calls)
		}
	})
}

func TestARollbackGeneratesWithTheOldKopsAndAttachesAgainEvenIfItFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.plans(map[string]string{"aws_autoscaling_group.control-plane-a-lyra-k8s-local": "update"})
		s.write("fail", "")
		a := s.action(plan.StepRestoreControlPlane)
		if err := a.Do(t.Context(), func(string) {}); !errors.As(err, new(*tfbin.RunError)) {
			t.Fatalf("%v; want the apply to fail", err)
		}
		if _, err := a.Abort(t.Context()); err != nil || s.attached != 1 {
			t.Errorf("the cleanup attached %d times: %v", s.attached, err)
		}
		if err := a.Do(t.Context(), func(string) {}); err != nil || s.attached != 2 {
			t.Errorf("it has attached %d times: %v", s.attached, err)
		}
		if want := "1.35.2 update cluster --name lyra.k8s.local --create-kube-config=false " + protectsKeys + " --target=terraform --out=" + s.config.Dir + " --allow-kops-downgrade"; s.generated[0] != want {
			t.Errorf("it ran kOps %s; want %s", s.generated[0], want)
		}
	})
}

func TestTheLastStepHasTerraformApplyTheSpecWithoutThePin(t *testing.T) {
	for _, tt := range []struct {
		reverts          bool
		generator, calls string // Terraform is called if it has applied the pin
	}{{false, kopstest.Version, "plan show apply"}, {true, "1.35.2", "plan show apply"}, {true, "1.35.2", ""}} {
		synctest.Test(t, func(t *testing.T) {
			s := newTerraformSetup(t)
			s.editObject("config", "spec:\n", "spec:\n  etcdClusters:\n  - name: main\n")
			s.markEtcdCreated("main")
			if !tt.reverts {
				if err := s.action(plan.StepSetNone).Do(t.Context(), func(string) {}); err != nil {
					t.Fatal(err)
				}
			}
			paths := store.Paths(s.name)
			pinned, err := etcdpin.Pin(s.setup.read(paths.Config()), map[string]string{"main": "3.5.30"})
			if err != nil {
				t.Fatal(err)
			}
			s.setup.write(paths.Config(), pinned)
			s.generate(tt.generator)
			if tt.calls != "" {
				s.setup.write(paths.CompletedSpec(), pinned)
			}
			s.plans(map[string]string{"aws_s3_object.cluster-completed-spec": "update"})

			actions, err := s.newProcess().Actions(t.Context(), plan.Planned{ID: plan.StepClosePorts, Last: true, Reverts: tt.reverts})
			if err == nil {
				err = actions[0].Do(t.Context(), func(string) {})
			}
			if err != nil || s.calls() != tt.calls || len(s.generated) != 1 || !strings.HasPrefix(s.generated[0], tt.generator) {
				t.Fatalf("it generated with %q: %v", s.generated, err)
			}
			if generated := s.read("data/aws_s3_object_cluster-completed.spec_content"); strings.Contains(generated, "3.5.30") {
				t.Errorf("the files have:\n%s", generated)
			}
		})
	}
}

func TestARollbackRestoresWhatAFailedApplyMayHaveChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		s.runUntil(plan.StepUpdateWorkers, s.newProcess())
		s.plans(map[string]string{workersAddress: "update"})
		s.write("fail", "")
		if result, output := s.runUntil(plan.StepCanary, s.newProcess()); !strings.Contains(result.Why, "tofu apply") {
			t.Fatalf("it ended %s: %s\n%s", result.Ended, result.Why, output)
		}
		s.calls()
		progress := &trace{t: t}
		result, err := reconcile.Run(t.Context(), reconcile.Config{Plan: s.file, Store: s.store, Executor: s.newProcess(), Owner: "test", Direction: journal.Back, Progress: progress})
		if calls := s.calls(); result.Ended != runstate.EndedRolledBack || calls != "plan show apply" || !strings.HasPrefix(s.generated[len(s.generated)-1], "1.35.2") {
			t.Errorf("the rollback ran %q, and ended %s: %s, %v\n%s", calls, result.Ended, result.Why, err, progress)
		}
	})
}

// Terraform changes only what it targets.
func TestADryRunNamesTheLaunchTemplatesThatTerraformApplies(t *testing.T) {
	for _, p := range []plan.Planned{
		{ID: plan.StepExpose}, {ID: plan.StepUpdateWorkers}, {ID: plan.StepUpdateControlPlane},
		{ID: plan.StepRestoreControlPlane, Reverts: true}, {ID: plan.StepRestoreWorkers, Reverts: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newTerraformSetup(t)
			if p.ID.Updates() != "" {
				s.editObject("config", "type: Private", "type: None")
			}
			changes, err := s.newProcess().Changes(t.Context(), p)
			if err == nil {
				err = s.action(p.ID).Do(t.Context(), func(string) {})
			}
			if err != nil {
				t.Fatalf("%s: %v", p.ID, err)
			}
			listed := map[string][]string{}
			for _, c := range changes {
				group, _, _ := strings.Cut(c.Name, ".")
				listed[c.Kind] = append(listed[c.Kind], group)
			}
			targets := regexp.MustCompile(`-target=aws_launch_template\.(\S+)-lyra`).FindAllStringSubmatch(s.read("calls"), -1)
			if applied := lists.Map(targets, func(m []string) string { return m[1] }); !slices.Equal(applied, listed["launch template"]) || s.attached != len(listed["Auto Scaling group"]) {
				t.Errorf("%s has applied %v and attached %d times; its dry run has %v", p.ID, applied, s.attached, listed)
			}
		})
	}
}

func TestADryRunNamesTerraformsCommandsAndRunsNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTerraformSetup(t)
		if err := s.config.Preflight(t.Context(), s.file.Problem, true); !errors.Is(err, terraformexec.ErrNotInitialized) {
			t.Errorf("the preflight: %v", err)
		}
		p, err := reconcile.DryRun(t.Context(), reconcile.Config{Plan: s.file, Store: s.store, Executor: s.newProcess(), Owner: "test"}, true)
		if calls := s.calls(); err != nil || calls != "" || len(s.generated) > 0 {
			t.Fatalf("it ran %q and %q: %v", calls, s.generated, err)
		}
		for _, step := range p.Steps {
			applies := func(a reconcile.PreviewAction) bool {
				return strings.Contains(strings.Join(a.Commands, "\n"), " apply SAVED")
			}
			if slices.ContainsFunc(step.Actions, applies) != (step.ID.Applies() || step.ID == plan.StepScrub) { // which removes the pin of etcd
				t.Errorf("%s has the actions %v; unknown: %s", step.ID, step.Actions, step.Unknown)
			}
		}
	})
}

func TestNoRunBeginsWithFilesOrAStateThatAreNotTheClusters(t *testing.T) {
	for want, change := range map[string]func(*terraformSetup){
		"": func(*terraformSetup) {},
		"KOPS_FEATURE_FLAGS has -TerraformManagedFiles": func(s *terraformSetup) { s.t.Setenv("KOPS_FEATURE_FLAGS", "Spotinst, -TerraformManagedFiles") },
		"did not generate the state store's files":      func(s *terraformSetup) { os.Remove(filepath.Join(s.config.Dir, completedSpecFile)) },
		"generated for cluster vega.k8s.local":          func(s *terraformSetup) { s.write(completedSpecFile, strings.ReplaceAll(lyra, "lyra", "vega")) },
		"would create the cluster again":                func(s *terraformSetup) { s.write("state", "aws_autoscaling_group.nodes-a-vega-k8s-local\n") },
		"pass --terraform-module module.kops":           func(s *terraformSetup) { s.write("state", "module.kops."+workersAddress+"\n") },
		"in its root module, not in module.kops":        func(s *terraformSetup) { s.config.Module = "module.kops" },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newTerraformSetup(t)
			change(s)
			s.config.Unusable = s.config.Preflight(t.Context(), s.file.Problem, false)
			lacks := strings.Join(s.newProcess().MissingInputs(s.file.Steps), "; ")
			if (lacks == "") != (want == "") || !strings.Contains(lacks, want) {
				t.Errorf("it lacks %q; want %q", lacks, want)
			}
			if lacks := s.newProcess().MissingInputs([]plan.Planned{{ID: plan.StepUnsetNone}}); len(lacks) > 0 {
				t.Errorf("a rollback that applies nothing lacks %q", lacks)
			}
			if want != "" {
				return
			}
			if err := s.config.Preflight(t.Context(), s.file.Problem, false); err != nil || s.calls() != "init state state" {
				t.Errorf("want one init only: %v", err)
			}
		})
	}
}

const completedSpecFile = "data/aws_s3_object_cluster-completed.spec_content"
