//go:build linux

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// The instance groups of failoverCluster, each with one worker.
const (
	plainGroup   = "plain"   // has no agent
	agentGroup   = "agent"   // as muster install sets it up
	proxiedGroup = "proxied" // the same, but its kubelet is pointed at the agent's local balancer
)

// failoverCluster has a load balancer with two addresses.
var failoverCluster = clusterSpec{
	controlPlaneNodes: 1, zones: 2, dnsNone: true,
	workerImages: []image{debian12.in(plainGroup), debian12.in(agentGroup), debian12.in(proxiedGroup)},
	beforeLaunch: func(c *cluster) { c.installAgent("--instance-group", agentGroup, "--instance-group", proxiedGroup) },
}

const (
	// failoverPeriod is the time between two rounds. The kubelet doubles its delay before it lists objects again with
	// each failure, until it has had none for two minutes (k8s.io/client-go v0.34.1, tools/cache/reflector.go).
	failoverPeriod = 130 * time.Second
	failoverRounds = 7
	maxFailover    = 5 * time.Second
	// leaseInterval is the time between two renewals of a kubelet's Lease, by which its own failover varies.
	leaseInterval = 10 * time.Second
)

// failOver drops the packets between each worker and the API address that its kubelet uses, and measures how long the
// kubelet and kube-proxy take to work again.
func failOver(c *cluster) {
	workers := map[string]*vpc.Instance{}
	for _, i := range c.running(worker) {
		workers[i.Group] = i
	}
	c.shell(workers[proxiedGroup], `sed -i 's|server: .*|server: https://127.0.0.1:7443|' /var/lib/kubelet/kubeconfig; systemctl restart kubelet`)
	c.awaitHealthy(kops136)
	c.shell(workers[agentGroup], "/opt/muster/muster-agent status")

	began, kubelet, kubeProxy := time.Now(), map[string][]time.Duration{}, map[string][]time.Duration{}
	for round := range failoverRounds {
		time.Sleep(time.Until(began.Add(time.Duration(round) * failoverPeriod)))
		for group, f := range c.failoverRound(round, workers) {
			kubelet[group], kubeProxy[group] = append(kubelet[group], f.kubelet), append(kubeProxy[group], f.kubeProxy)
		}
	}
	for _, group := range []string{plainGroup, agentGroup, proxiedGroup} {
		c.figure(group+".kubelet", "%.1fs(max=%.1fs)", median(kubelet[group]).Seconds(), slices.Max(kubelet[group]).Seconds())
		c.figure(group+".kube-proxy", "%.1fs(max=%.1fs)", median(kubeProxy[group]).Seconds(), slices.Max(kubeProxy[group]).Seconds())
		c.figure(group+".not-ready", "%d", c.timesNotReady(workers[group], began))
	}
	if got, want := median(kubelet[agentGroup]), min(maxFailover, median(kubelet[plainGroup])/10); got > want {
		c.Errorf("with the agent, the kubelet works again after a median of %v, want at most %v", got, want)
	}
	if n := c.timesNotReady(workers[agentGroup], began); n > 0 {
		c.Errorf("the Node with the agent was NotReady %d times", n)
	}
	c.failOverWithoutAgent(workers)
}

// failOverWithoutAgent kills the agents for good. The worker then has to do as well as one that never had an agent.
func (c *cluster) failOverWithoutAgent(workers map[string]*vpc.Instance) {
	killed := time.Now()
	for _, group := range []string{agentGroup, proxiedGroup} {
		c.shell(workers[group], "rm /etc/muster/start-agent.sh; systemctl kill --signal=KILL muster-agent") // it now fails at every restart
	}
	time.Sleep(failoverPeriod / 2)
	c.figure("killed.proxied.not-ready", "%d", c.timesNotReady(workers[proxiedGroup], killed))
	if n := c.timesNotReady(workers[agentGroup], killed); n > 0 {
		c.Errorf("the Node was NotReady %d times after its agent was killed", n)
	}

	delete(workers, proxiedGroup)
	// A kubelet takes longer if the silent address is the first in its hosts file. In two rounds each worker loses both.
	began, times := time.Now(), map[string][]time.Duration{}
	for round := range 2 {
		time.Sleep(time.Until(began.Add(time.Duration(round) * failoverPeriod)))
		for group, f := range c.failoverRound(failoverRounds+round, workers) {
			times[group] = append(times[group], f.kubelet)
		}
	}
	for _, group := range []string{plainGroup, agentGroup} {
		c.figure("killed."+group+".kubelet", "%.1fs,%.1fs", times[group][0].Seconds(), times[group][1].Seconds())
	}
	if got, want := slices.Max(times[agentGroup]), slices.Max(times[plainGroup])+leaseInterval; got > want {
		c.Errorf("with the agent killed, the kubelet works again after %v, want at most %v", got, want)
	}
}

// A failover is how long a worker's programs took to work again.
type failover struct{ kubelet, kubeProxy time.Duration }

// failoverRound creates a pod for each worker, and a Service, just after the packets are dropped. A kubelet works again
// when it has rejected its pod, which takes a read and a write, and kube-proxy when the Service's node port is open.
func (c *cluster) failoverRound(round int, workers map[string]*vpc.Instance) map[string]*failover {
	addrs := map[string]netip.Addr{}
	for group, i := range workers {
		addrs[group] = c.kubeletAPIAddress(i)
	}
	dropped := map[string]time.Time{}
	for group, i := range workers {
		dropped[group] = time.Now()
		defer c.drop(i, addrs[group])()
	}
	name, nodePort := fmt.Sprintf("round-%d", round), uint16(30080+round)
	c.deploy(c.writeFile(name+".yaml", fmt.Appendf(nil, `{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: default},
  spec: {type: NodePort, selector: {app: web}, ports: [{port: 8080, nodePort: %d}]}}`, name, nodePort)))

	var waits sync.WaitGroup
	results := map[string]*failover{}
	for group, i := range workers {
		f, pod := new(failover), c.createUnfitPod(name+"-"+group, i)
		results[group] = f
		waits.Go(func() { f.kubelet = c.timeUntil(dropped[group], func() error { return c.rejected(pod) }) })
		waits.Go(func() { f.kubeProxy = c.timeUntil(dropped[group], func() error { return accepts(i.Addr, nodePort) }) })
	}
	waits.Wait()
	for group, f := range results {
		c.logf("round %d, %s without %s: kubelet %.1f s, kube-proxy %.1f s", round+1, group, addrs[group], f.kubelet.Seconds(), f.kubeProxy.Seconds())
	}
	return results
}

var kubeletConnection = regexp.MustCompile(`([\d.]+):443 +users:\(\("kubelet"`)

// kubeletAPIAddress returns the address of the load balancer to which a worker's kubelet is connected.
func (c *cluster) kubeletAPIAddress(i *vpc.Instance) netip.Addr {
	if i.Group == proxiedGroup {
		var report status.Report
		c.must(json.Unmarshal([]byte(c.shell(i, "curl -sS http://127.0.0.1:7948/status")), &report))
		return slices.MaxFunc(report.Services[0].Known, func(a, b status.Server) int { return a.Connections - b.Connections }).Addr.Addr()
	}
	sockets := c.shell(i, "ss -Htnp state established")
	match := kubeletConnection.FindStringSubmatch(sockets)
	if match == nil {
		c.Fatalf("the kubelet of %s has no connection to the API:\n%s", i.ID, strings.TrimSpace(sockets))
	}
	return netip.MustParseAddr(match[1])
}

// createUnfitPod binds a pod to a Node that its selector does not match.
func (c *cluster) createUnfitPod(name string, i *vpc.Instance) *corev1.Pod {
	pod, err := c.kube.CoreV1().Pods("default").Create(c.Context(), &corev1.Pod{
		Name: name,
		Spec: corev1.PodSpec{
			NodeName: i.ID, NodeSelector: map[string]string{corev1.LabelHostname: "another"}, AutomountServiceAccountToken: new(false),
			Containers: []corev1.Container{{Name: "never", Image: "never"}},
		},
	}, metav1.CreateOptions{})
	c.must(err)
	return pod
}

func (c *cluster) rejected(pod *corev1.Pod) error {
	pod, err := c.kube.CoreV1().Pods(pod.Namespace).Get(c.Context(), pod.Name, metav1.GetOptions{})
	if err == nil && pod.Status.Phase != corev1.PodFailed {
		return errors.New("the kubelet has not rejected " + pod.Name)
	}
	return err
}

func accepts(addr netip.Addr, port uint16) error {
	conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(addr, port).String(), time.Second)
	if err != nil {
		return err
	}
	return conn.Close()
}

// timeUntil returns the time from a moment until check first returns nil.
func (c *cluster) timeUntil(from time.Time, check func() error) time.Duration {
	for err := check(); err != nil; err = check() {
		if time.Since(from) > workerRecovery {
			c.Errorf("after %v: %v", workerRecovery, err)
			break
		}
		time.Sleep(max(100*time.Millisecond, time.Since(from)/100))
	}
	return time.Since(from)
}

func (c *cluster) timesNotReady(i *vpc.Instance, since time.Time) (n int) {
	c.timeline.with(i, func(h *nodeHistory) {
		for _, p := range h.notReady {
			if p.from.After(since) {
				n++
			}
		}
	})
	return n
}

func median(times []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(times))[len(times)/2]
}
