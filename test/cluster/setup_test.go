package cluster

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/offline"
)

// The test binary is the fake kops, too, when it is called by that name.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "kops" {
		os.Exit(kopstest.Main(os.Args[1:], os.Stdout, os.Stderr))
	}
	offline.Enter()
	os.Setenv("MUSTER_NLB_INTERFACES", "1")
	os.Exit(m.Run())
}

// setup is a cluster that kOps built, in an emulated AWS, with a real control plane, and machines that boot. It is changed
// through the command line of the built muster only.
type setup struct {
	*testing.T
	name      string // of the cluster
	dir       string // the operator's working directory
	aws       string // address of the emulator
	kube      *apitest.ControlPlane
	store     store.Store
	provider  *aws.Provider
	booter    *kopstest.Booter
	stopNodes func()
	registry  *offline.Registry // nil with the fake kOps
	// realAddons means that the test applies the add-ons with the real kOps.
	realAddons bool
	// bootInterval is [kopstest.Booter.Every].
	bootInterval time.Duration
	// environment is [kopstest.Booter.Environment].
	environment kopstest.Environment
	// noWebPods and editNode are [kopstest.Booter.NoWebPods] and [kopstest.Booter.EditNode].
	noWebPods bool
	editNode  func(cloud.Group, *corev1.Node)
}

const (
	stateStore = "s3://kops-state"
	// workerGroup is the one instance group of workers in the samples.
	workerGroup = "nodes-us-east-1a"
)

// newSetup loads a sample. muster runs $KOPS if it is set; else a fake is on PATH.
func newSetup(t *testing.T, sample string) *setup {
	t.Helper()
	s := loadSetup(t, sample)
	s.kube = apitest.Start(t, s.name, nil)
	s.environ()
	s.startNodes()
	return s
}

// loadSetup loads a sample into the emulated AWS, and nothing runs yet.
func loadSetup(t *testing.T, sample string) *setup {
	t.Helper()
	fixture.Env(t, "MUSTER_BIN")
	if !offline.Inside() { // a sample's addresses may be somebody's on this machine's network
		fixture.Missing(t, "network namespaces need root")
	}
	s := &setup{T: t, dir: t.TempDir(), aws: awstest.Start(t)}
	s.name = awstest.LoadSample(t, s.aws, sample).Name
	var err error
	if s.store, err = open.Store(t.Context(), stateStore, open.Config{Getenv: os.Getenv}); err != nil {
		t.Fatal(err)
	}
	if s.provider, err = aws.New(t.Context(), aws.Config{Cluster: s.name, Backoff: 20 * time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	return s
}

// startNodes makes machines boot and kubelets work, until the test ends.
func (s *setup) startNodes() {
	s.Helper()
	s.booter = &kopstest.Booter{Cluster: s.name, Store: s.store, Provider: s.provider, Kube: s.kube.Typed, RealAddons: s.realAddons, Every: s.bootInterval, Environment: s.environment}
	s.booter.NoWebPods, s.booter.EditNode = s.noWebPods, s.editNode
	ctx, stop := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() { s.booter.Run(ctx) })
	s.stopNodes = func() { stop(); running.Wait() }
	s.Cleanup(s.stopNodes)
	settling, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	if err := s.booter.Settled(settling); err != nil {
		s.Fatal(err)
	}
	if err := s.booter.KeepBackupsRecent(s.Context()); err != nil {
		s.Fatal(err)
	}
}

// deleteBackups leaves etcd without a backup.
func (s *setup) deleteBackups() {
	s.Helper()
	if err := s.booter.DeleteStandingBackups(s.Context()); err != nil {
		s.Fatal(err)
	}
}

// environ sets the environment of the operator's shell.
func (s *setup) environ() {
	s.Setenv("KUBECONFIG", s.kube.Admin)
	s.Setenv("KOPS_STATE_STORE", stateStore)
	s.Setenv("KOPS_CLUSTER_NAME", s.name)
	if os.Getenv("KOPS") != "" {
		return
	}
	self, err := os.Executable()
	if err != nil {
		s.Fatal(err)
	}
	binaries := s.TempDir()
	if err := os.Symlink(self, filepath.Join(binaries, "kops")); err != nil {
		s.Fatal(err)
	}
	s.Setenv("PATH", binaries+":"+os.Getenv("PATH"))
}

// quickly are flags that shorten a run's pauses.
var quickly = []string{"--interval", "1s", "--min-ready", "1s", "--post-drain-delay", "0s", "--probe-interval", "100ms"}

// shortSoak is the flag that shortens the soak, which takes at least five minutes by default. It is a flag of the commands that plan.
const shortSoak = "--soak=2s"

// migrateQuickly are the flags of both kinds, for muster migrate.
var migrateQuickly = append(slices.Clip(quickly), shortSoak)

// acting returns the arguments of a muster reconcile that changes the cluster.
func (s *setup) acting(args ...string) []string {
	// A run would remember the short ones that some commands add.
	timeouts := []string{"--join-timeout", "5m", "--drain-timeout", "15m", "--apply-timeout", "2h"}
	return slices.Concat([]string{"reconcile"}, args[:1], timeouts, args[1:], []string{"--yes"}, quickly)
}

// command is a running or finished muster.
type command struct {
	s    *setup
	args []string
	cmd  *exec.Cmd

	mu       sync.Mutex // guards the fields below
	out, err bytes.Buffer
	ended    chan struct{}
}

// muster starts a command with additional environment variables.
func (s *setup) muster(env []string, args ...string) *command {
	s.Helper()
	c := &command{s: s, args: args, ended: make(chan struct{})}
	c.cmd = exec.CommandContext(s.Context(), filepath.Join(os.Getenv("MUSTER_BIN"), "muster"), args...)
	c.cmd.Dir, c.cmd.Env = s.dir, append(os.Environ(), env...)
	c.cmd.WaitDelay = 10 * time.Second
	c.cmd.Stdout, c.cmd.Stderr = locked{&c.mu, &c.out}, locked{&c.mu, &c.err}
	if err := c.cmd.Start(); err != nil {
		s.Fatal(err)
	}
	go func() {
		_ = c.cmd.Wait() // the exit code is read from ProcessState
		close(c.ended)
	}()
	s.Cleanup(func() {
		_ = c.cmd.Process.Kill() // one that has ended is what is wanted
		<-c.ended
	})
	return c
}

// locked is a writer to a buffer that is read concurrently.
type locked struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l locked) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}

// output returns all that the command has written so far.
func (c *command) output() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err.String() + c.out.String()
}

// stdout returns its standard output so far.
func (c *command) stdout() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.String()
}

// waitOutput waits until the output matches a pattern.
func (c *command) waitOutput(pattern string) {
	c.s.Helper()
	re := regexp.MustCompile(pattern)
	deadline := time.After(commandTimeout)
	for !re.MatchString(c.output()) {
		select {
		case <-time.After(50 * time.Millisecond):
		case <-deadline:
			c.s.Fatalf("muster %s has not said %q within %v; %s\n%s", strings.Join(c.args, " "), pattern, commandTimeout, c.s.booter, c.output())
		case <-c.ended:
			c.wait()
			c.s.Fatalf("muster %s ended before it said %q", strings.Join(c.args, " "), pattern)
		}
	}
}

// commandTimeout bounds one command. A dry run that tries many fixes with the real kOps is the longest.
const commandTimeout = 20 * time.Minute

// wait waits for the end, logs the output, and returns the exit code, or -1 if it was killed.
func (c *command) wait() int {
	c.s.Helper()
	select {
	case <-c.ended:
	case <-time.After(commandTimeout):
		c.s.Fatalf("muster %s is not done after %v; %s\n%s", strings.Join(c.args, " "), commandTimeout, c.s.booter, c.output())
	}
	code := c.cmd.ProcessState.ExitCode()
	c.s.Logf("$ muster %s\n%s[exit %d]", strings.Join(c.args, " "), c.output(), code)
	return code
}

// do runs a command, checks its exit code, and returns its standard output.
func (s *setup) do(code int, args ...string) string {
	s.Helper()
	c := s.muster(nil, args...)
	if got := c.wait(); got != code {
		s.Fatalf("muster %s exits %d, want %d", strings.Join(args, " "), got, code)
	}
	return c.stdout()
}

func (s *setup) observe() *observe.Cluster {
	s.Helper()
	seen, err := observe.ReadStore(s.Context(), s.store, s.name)
	if err != nil {
		s.Fatal(err)
	}
	if err := seen.Observe(s.Context(), s.provider); err != nil {
		s.Fatal(err)
	}
	if seen.Cloud == nil {
		s.Fatal(seen.CloudError)
	}
	return seen
}

// instances returns the IDs of living instances by group.
func instances(o *cloud.Observation) map[string][]string {
	all := make(map[string][]string)
	for _, g := range o.Groups {
		for _, i := range g.Living() {
			all[g.Name] = append(all[g.Name], i.ID)
		}
	}
	return all
}

// living returns the instances of a role that run.
func (s *setup) living(role cluster.Role) (all []cloud.Instance) {
	s.Helper()
	for _, g := range s.observe().Cloud.Groups {
		if g.Role == role {
			all = append(all, g.Living()...)
		}
	}
	return all
}

// operator changes the cloud behind muster's back.
func (s *setup) operator() *aws.Operator {
	s.Helper()
	o, err := aws.NewOperator(s.Context(), aws.Config{Cluster: s.name, Backoff: 20 * time.Millisecond})
	if err != nil {
		s.Fatal(err)
	}
	return o
}
