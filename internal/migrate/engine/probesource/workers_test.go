package probesource

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// watched is a watch under way.
type watched struct {
	t    *testing.T
	end  context.CancelFunc
	done chan error

	mu      sync.Mutex
	samples []probe.Sample // guarded by mu
}

func watch(t *testing.T, c *cluster, change ...func(*Config)) *watched {
	cfg := Config{Client: c.Client(t), Group: "nodes-a", Membership: &Membership{Observe: c.observe}, Image: "registry.example.com/muster:1", Args: Args("api.internal.atlas.k8s.local", []probe.Target{{Path: probe.ByName, Port: 443}}, DefaultInterval), PollInterval: 5 * time.Millisecond, StartTimeout: 20 * time.Second}
	for _, f := range change {
		f(&cfg)
	}
	ctx, cancel := context.WithCancel(t.Context())
	w := &watched{t: t, end: cancel, done: make(chan error, 1)}
	go func() {
		w.done <- NewWorkers(cfg).Watch(ctx, func(_ probe.Path, s probe.Sample) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.samples = append(w.samples, s)
		})
	}()
	t.Cleanup(cancel)
	return w
}

func (w *watched) seen() []probe.Sample {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.samples)
}

// until waits for something that has to come true.
func (w *watched) until(what string, condition func() bool) {
	w.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.t.Fatalf("waited in vain until %s", what)
		}
	}
}

// over waits for the end of the watch and returns what it ended with.
func (w *watched) over() error {
	w.t.Helper()
	select {
	case err := <-w.done:
		return err
	case <-time.After(20 * time.Second):
		w.t.Fatal("the watch does not end")
		return nil
	}
}

func TestTheOldestAndTheNewestWorkerMeasure(t *testing.T) {
	c := start(t)
	for i, name := range []string{"w1", "w2", "w3", "w4"} {
		c.node(name, 10-i)
	}
	c.node("w5", 0, func(n *corev1.Node) { n.Spec.Unschedulable = true })
	c.node("w6", 0, func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionUnknown })
	c.node("older-and-of-another-group", 20)
	// A run that was killed has left a pod.
	left := NewWorkers(Config{Group: "nodes-a"}).buildPod("w3")
	c.PutPod(*left)

	w := watch(t, c)
	w.until("two of them measure", func() bool { return slices.Equal(c.measuring(), []string{"w1", "w4"}) && len(w.seen()) > 4 })

	// The group is rolled: what is cordoned no longer counts.
	c.node("w1", 10, func(n *corev1.Node) { n.Spec.Unschedulable = true })
	c.node("w7", 0)
	w.until("the sample moves on", func() bool { return slices.Equal(c.measuring(), []string{"w2", "w7"}) })

	w.end()
	if err := w.over(); err != nil {
		t.Errorf("error %v", err)
	}
	if left := c.measuring(); left != nil {
		t.Errorf("pods are left on %v", left)
	}
	c.with(func() {
		if c.observations != 2 {
			t.Errorf("the cloud was observed %d times, want once at the start and once for the new node", c.observations)
		}
		for _, p := range c.made {
			spec := p.Spec
			if !spec.HostNetwork || *spec.AutomountServiceAccountToken || spec.Containers[0].Image != "registry.example.com/muster:1" || spec.Containers[0].Args[0] != "probe" {
				t.Errorf("pod %s: %+v", p.Name, spec)
			}
		}
	})
}

func TestNoSampleIsLostOrCountedTwiceWhereStreamsBreak(t *testing.T) {
	c := start(t)
	c.node("w1", 1)
	c.cut = 7
	w := watch(t, c)
	// Two streams are enough to show it; between them the client waits a second.
	w.until("three streams were read", func() bool { return len(w.seen()) > 15 })
	w.end()
	if err := w.over(); err != nil {
		t.Errorf("error %v", err)
	}
	for i, s := range w.seen() {
		if int(s.Took) != i {
			t.Fatalf("sample %d is number %d of those that were measured", i, s.Took)
		}
	}
}

func TestAnAPIThatDoesNotAnswerForAWhileDoesNotEndTheWatch(t *testing.T) {
	c := start(t)
	c.node("w1", 1)
	w := watch(t, c)
	w.until("it measures", func() bool { return len(w.seen()) > 0 })
	c.Break(true)
	c.node("w2", 0)
	time.Sleep(50 * time.Millisecond) // a few polls without a result; the exact number does not matter
	c.Break(false)
	w.until("both measure", func() bool { return slices.Equal(c.measuring(), []string{"w1", "w2"}) })
	w.end()
	if err := w.over(); err != nil {
		t.Errorf("error %v", err)
	}
}

func TestWatchWaitsForAnAPIThatIsDownAtTheStart(t *testing.T) {
	c := start(t)
	c.node("w1", 1)
	c.Break(true)
	w := watch(t, c)
	time.Sleep(50 * time.Millisecond) // a few attempts; more or fewer change nothing
	c.Break(false)
	w.until("it measures", func() bool { return len(w.seen()) > 0 })
	w.end()
	if err := w.over(); err != nil {
		t.Errorf("error %v", err)
	}
}

func TestAnAddressCountsFromItsFirstAnswer(t *testing.T) {
	pods := podSet{firstAnswer: make(map[probe.Path]time.Time)}
	for _, tt := range []struct {
		name   string
		path   probe.Path
		second int64
		err    string
		want   bool
	}{
		{"the name fails from the start", probe.ByName, 1, "refused", true},
		{"an address has never answered", probe.LoadBalancer, 1, "refused", false},
		{"it answers", probe.LoadBalancer, 3, "", true},
		{"another worker tells late of the time before", probe.LoadBalancer, 2, "refused", false},
		{"it fails", probe.LoadBalancer, 4, "refused", true},
	} {
		if got := pods.acceptSample(probe.Sample{Path: tt.path, Began: time.Unix(tt.second, 0), Err: tt.err}); got != tt.want {
			t.Errorf("%s: counts is %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestReasonsForMeasuringNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(c *cluster)
		start  time.Duration
		want   string
	}{
		"nobody may create pods":     {func(c *cluster) { c.admissionErr = errors.New("no pods here") }, time.Minute, "no pods here"},
		"the image cannot be pulled": {func(c *cluster) { c.pulls = "no such image" }, 2 * time.Second, "w1: ImagePullBackOff no such image"},
		"the group has no worker":    {func(c *cluster) { c.RemoveNode("w1") }, 2 * time.Second, "the instance group has no node that is Ready"},
		"the cloud denies access":    {func(c *cluster) { c.cloudErr = errors.New("denied") }, 2 * time.Second, "list the instances of nodes-a: denied"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t)
			c.node("w1", 1)
			tt.change(c)
			w := watch(t, c, func(cfg *Config) { cfg.StartTimeout = tt.start })
			err := w.over()
			if err == nil || !strings.Contains(err.Error(), tt.want) || !strings.HasPrefix(err.Error(), "probe the API from workers of nodes-a: ") {
				t.Errorf("error %v; want %q in it", err, tt.want)
			}
			if left := c.measuring(); left != nil {
				t.Errorf("pods are left on %v", left)
			}
		})
	}
}

func TestAPodThatEndedIsReplaced(t *testing.T) {
	c := start(t)
	c.node("w1", 1)
	w := watch(t, c)
	w.until("it measures", func() bool { return len(w.seen()) > 0 })
	pod := c.Pods("")[0]
	pod.Status.Phase = corev1.PodFailed
	c.PutPod(pod)
	w.until("another pod is there", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.made) == 2
	})
	w.end()
	if err := w.over(); err != nil {
		t.Errorf("error %v", err)
	}
}
