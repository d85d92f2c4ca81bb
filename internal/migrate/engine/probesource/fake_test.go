package probesource

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// cluster is an API server whose pods run at once, and log samples.
type cluster struct {
	*kubetest.Server
	t testing.TB

	mu                     sync.Mutex   // guards what follows; never held during a call of the server
	made                   []corev1.Pod // every pod that was ever created
	samples                map[string][]probe.Sample
	cut                    int // each stream gets so many lines further than the one before; 0 for no end
	streams                int
	pulls                  string // why an image cannot be pulled; empty if it can
	observations           int    // of the cloud
	admissionErr, cloudErr error
}

func start(t testing.TB) *cluster {
	c := &cluster{Server: kubetest.Start(t), t: t, samples: map[string][]probe.Sample{}}
	c.Admit = c.admit
	c.Mux.HandleFunc("GET /api/v1/namespaces/kube-system/pods/{name}/log", c.log)
	return c
}

func (c *cluster) admit(p *corev1.Pod) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.Status.Phase = corev1.PodRunning
	if c.pulls != "" {
		waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: c.pulls}}
		p.Status = corev1.PodStatus{Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{State: waiting}}}
	}
	c.made = append(c.made, *p)
	return c.admissionErr
}

// with changes the cluster.
func (c *cluster) with(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// node adds a worker, or takes the place of one; age orders them.
func (c *cluster) node(name string, age int, change ...func(*corev1.Node)) {
	n := corev1.Node{Name: name, CreationTimestamp: metav1.NewTime(time.Now().Add(-time.Duration(age) * time.Hour))}
	n.Spec.ProviderID = "aws:///us-east-1a/i-" + name
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	for _, f := range change {
		f(&n)
	}
	c.PutNode(n)
}

// observe returns the cloud: nodes whose name begins with w run in group nodes-a, all others in nodes-b.
func (c *cluster) observe(context.Context) (*cloud.Observation, error) {
	c.with(func() { c.observations++ })
	groups := []cloud.Group{{Name: "nodes-a"}, {Name: "nodes-b"}}
	for _, name := range c.Nodes() {
		g := &groups[1]
		if strings.HasPrefix(name, "w") {
			g = &groups[0]
		}
		g.Instances = append(g.Instances, cloud.Instance{ID: "i-" + name})
	}
	return &cloud.Observation{Groups: groups}, c.cloudErr
}

// log streams what the pod measured since a time, and goes on measuring.
func (c *cluster) log(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	var since time.Time
	if text := r.URL.Query().Get("sinceTime"); text != "" {
		var err error
		if since, err = time.Parse(time.RFC3339, text); err != nil {
			c.t.Errorf("sinceTime %q: %v", text, err)
		}
	}
	fmt.Fprintln(w, "muster: probing 2 paths") // not every line is a sample
	c.mu.Lock()
	c.streams++
	end := c.cut * c.streams
	c.mu.Unlock()
	for i := 0; ; i++ {
		if pods := c.Pods(name); len(pods) == 0 || pods[0].Status.Phase != corev1.PodRunning {
			return
		}
		c.mu.Lock()
		if i == len(c.samples[name]) {
			s := probe.Sample{Path: probe.ByName, Began: time.Now(), Took: time.Duration(i)} // its number, so that none can hide
			c.samples[name] = append(c.samples[name], s)
		}
		s := c.samples[name][i]
		c.mu.Unlock()
		if s.Began.Before(since) {
			continue
		}
		data, _ := json.Marshal(s)
		fmt.Fprintf(w, "%s\n", data)
		w.(http.Flusher).Flush()
		if end > 0 && i+1 >= end {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// measuring are the nodes with a pod now, sorted.
func (c *cluster) measuring() (nodes []string) {
	for _, p := range c.Pods("") {
		nodes = append(nodes, p.Spec.NodeName)
	}
	slices.Sort(nodes)
	return nodes
}
