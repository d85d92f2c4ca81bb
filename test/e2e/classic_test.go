//go:build linux

package e2e

import (
	"bytes"
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"go.yaml.in/yaml/v3"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// classic returns a cluster whose API has a Classic Load Balancer.
func classic(s clusterSpec) clusterSpec {
	s.flags = append(s.flags, "--api-loadbalancer-class=classic")
	s.afterLaunch = checkByTCP
	return s
}

// checkByTCP does what operators have had to do since Kubernetes 1.30, whose API server fails the health check that kOps sets. Muster is
// not told of it.
func checkByTCP(c *cluster) {
	api := elasticloadbalancing.NewFromConfig(c.operator)
	described, err := api.DescribeLoadBalancers(c.Context(), &elasticloadbalancing.DescribeLoadBalancersInput{})
	c.must(err)
	lb := described.LoadBalancerDescriptions[0]
	lb.HealthCheck.Target = new("TCP:443")
	_, err = api.ConfigureHealthCheck(c.Context(), &elasticloadbalancing.ConfigureHealthCheckInput{LoadBalancerName: lb.LoadBalancerName, HealthCheck: lb.HealthCheck})
	c.must(err)
	c.updateFlags = []string{"--lifecycle-overrides=ClassicLoadBalancer=ExistsAndWarnIfChanges"}
}

// reseedWorkers does what Muster advises when the only control-plane node of a gossip cluster of kOps 1.36 is replaced. That release's
// protokube has only control-plane nodes as seeds, and looks for new ones once an hour (v1.36.2:protokube/pkg/gossip/aws/seeds.go).
func (c *cluster) reseedWorkers(successor *vpc.Instance) {
	c.await("the successor's protokube", bootTimeout, func() error {
		_, err := successor.Run(c.Context(), "systemctl", "is-active", "protokube")
		return err
	})
	for _, i := range c.running(worker) {
		c.shell(i, "systemctl restart protokube")
	}
}

// aged returns a cluster as kOps 1.25 created it, and later releases have left it: with a Classic Load Balancer, kubenet, the old names,
// and leftovers in the state store. With Kubernetes 1.31 the last of them is kOps 1.35. With 1.34 it has to be kOps 1.36, since the
// cloud controller manager of kOps 1.35 then writes no third route (https://github.com/kubernetes/cloud-provider-aws/issues/1351).
func aged(s clusterSpec) clusterSpec {
	s.kubenet, s.classicOn136 = true, !s.kubernetes131
	s.editManifest = func(c *cluster, manifest []byte) []byte {
		var out bytes.Buffer
		encoder := yaml.NewEncoder(&out)
		for _, document := range c.documents(bytes.ReplaceAll(manifest, []byte("control-plane-us-east-"), []byte("master-us-east-"))) {
			if spec := document["spec"].(object); document["kind"] == "Cluster" {
				spec["networking"], spec["masterPublicName"] = object{"kubenet": object{}}, "api."+clusterName
				spec["topology"] = object{"masters": "public", "nodes": "public", "dns": object{"type": "Public"}}
			}
			c.must(encoder.Encode(document))
		}
		return out.Bytes()
	}
	s.beforeLaunch = func(c *cluster) {
		sample := fixture.Sample(c.T, fixture.Aged) // which has the same name
		for _, key := range sample.Leftovers {
			body := strings.NewReader(sample.Store.Objects[key])
			_, err := s3.NewFromConfig(c.operator).PutObject(c.Context(), &s3.PutObjectInput{Bucket: new(stateBucket), Key: &key, Body: body})
			c.must(err)
		}
	}
	return classic(s)
}

// withoutRoutes returns a cluster whose spec names the cloud controller manager with that bug, by a tag that the audit cannot judge.
func withoutRoutes(s clusterSpec) clusterSpec {
	s.flags = append(s.flags, "--set=spec.cloudControllerManager.image=registry.k8s.io/provider-aws/cloud-controller-manager:build-1.34")
	return s
}

// migrateFromClassic types nothing but the cluster's name, the approvals, and a command that Muster prints.
func migrateFromClassic(c *cluster) {
	laptop, clients := c.newDesk("laptop"), c.watchOldClients()
	oldAddress := strings.TrimPrefix(c.api.Host, "https://")
	if c.direct {
		laptop.repairKubeconfig(oldAddress)
	}
	c.wantUndisturbed(c.measure("migrate", func() {
		began, askedToDelete := time.Now(), false
		laptop.answerToTheEnd(laptop.migrate(), func(string) {
			if c.waitsAt("drop-classic") {
				askedToDelete = true
				c.readAnnouncement()
				clients.wantUndisturbed("migrate", began)
			}
		})
		if !askedToDelete {
			c.Error("muster migrate has not asked before it deleted the Classic Load Balancer")
		}
	}), c.controlPlaneNodes, len(c.workerImages))
	c.run(c.newKops(), "export", "kubeconfig", "--name", clusterName, "--admin")
	if c.connect(); strings.Contains(c.api.Host, oldAddress) {
		c.Errorf("a new kubeconfig has the old address %s", oldAddress)
	}
	c.watchOldClients().wantWorking() // which have moved
	c.wantMigrated()
}

// repairKubeconfig follows Muster's advice. kOps 1.37 does not look for a Classic Load Balancer, so the kubeconfig that it has
// exported names a server that does not exist.
func (d desk) repairKubeconfig(address string) {
	cmd := d.command(d.home+"/bin/muster", slices.Concat([]string{"migrate", clusterName, "--dry-run", "--download-kops"}, d.planFlags())...)
	cmd.Env, cmd.Dir = d.env, d.home
	var words []string
	code := d.exitCode(cmd, func(line string) { words = append(words, strings.Fields(line)...) })
	output := strings.Join(words, " ")
	export := regexp.MustCompile(`\S+ export kubeconfig .*?--admin`).FindString(output)
	if code == 0 || export == "" || !strings.Contains(output, address) {
		d.Fatalf("muster migrate exits %d; want a refusal with the address %s, and a command that exports a kubeconfig", code, address)
	}
	d.paste(export)
}

// waitsAt reports whether a step is the run's next one.
func (c *cluster) waitsAt(step string) bool {
	return strings.Contains(c.output(muster, "status", "-o", "json"), `"id": "`+step+`"`)
}

// rollBackToClassic rolls back right before the old launch template versions are deleted.
func rollBackToClassic(c *cluster) {
	clients, began := c.watchOldClients(), time.Now()
	c.wantUndisturbed(c.measure("forward", func() { c.migrateToApproval("scrub") }), c.controlPlaneNodes, len(c.workerImages))
	clients.report("forward", began)
	began = time.Now()
	c.wantUndisturbed(c.measure("rollback", c.rollBack), c.controlPlaneNodes, len(c.workerImages))
	clients.report("rollback", began)
	clients.wantWorking()
	c.wantRolledBack()
}

// migrateToApproval runs muster migrate, and approves each step until the run waits at one.
func (c *cluster) migrateToApproval(step string, flags ...string) (code int, output string) {
	for range maxResumes {
		if code, output = c.runMigrate(flags...); code != exitYourTurn || c.waitsAt(step) {
			break
		}
		c.run(muster, "approve")
	}
	return code, output
}

// stopAtACanaryWithoutRoute has a canary that is Ready, and whose pods no other node reaches.
func stopAtACanaryWithoutRoute(c *cluster) {
	old := c.running(worker)
	m := c.measure("stop", func() {
		code, output := c.migrateToApproval("roll-control-plane", "--join-timeout=3m")
		if output = strings.Join(strings.Fields(output), " "); code != 1 || !strings.Contains(output, "has no pod that another node has reached") {
			c.Errorf("muster migrate: exit code %d; want a stop at the canary", code)
		}
		if strings.Contains(output, "draining ") {
			c.Error("a node was drained")
		}
	})
	if running := c.running(worker); m.replaced > 0 || len(running) != len(old)+1 || !slices.Contains(running, old[0]) {
		c.Errorf("%d instances were terminated, and %d workers run; want the old one and the canary", m.replaced, len(running))
	}
}

// oldClients are clients outside the cluster that were set up before the migration.
type oldClients struct {
	*cluster
	mu      sync.Mutex
	samples map[string][]sample // by client, in the order in which they ended
}

// watchOldClients starts a client with the kubeconfig, and one that has only its URL, CA and credentials. Each makes four requests a
// second over new connections, as a node's probe does.
func (c *cluster) watchOldClients() *oldClients {
	all := &oldClients{cluster: c, samples: map[string][]sample{}}
	for name, serverName := range map[string]string{"kubeconfig": c.api.ServerName, "url-and-ca": ""} {
		config, host := rest.CopyConfig(c.api), c.api.Host
		config.ServerName = serverName
		tlsConfig, err := rest.TLSConfigFor(config)
		c.must(err)
		client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}}
		c.background(func(ctx context.Context) error {
			var requests sync.WaitGroup
			defer requests.Wait()
			for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
				requests.Go(func() { all.record(name, get(ctx, client, host+"/api/v1/namespaces/default")) })
			}
			return nil
		})
	}
	return all
}

func get(ctx context.Context, client *http.Client, url string) sample {
	s := sample{began: time.Now()}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	var response *http.Response
	if err == nil {
		response, err = client.Do(request)
	}
	if err != nil {
		s.failure = err.Error()
	} else if response.Body.Close(); response.StatusCode != http.StatusOK {
		s.failure = response.Status
	}
	return s
}

func (o *oldClients) record(client string, s sample) {
	o.mu.Lock()
	defer o.mu.Unlock()
	s.ended = time.Now()
	o.samples[client] = append(o.samples[client], s)
}

// report adds what each client has experienced since a time to the figures, and returns it.
func (o *oldClients) report(operation string, from time.Time) map[string]availability {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := map[string]availability{}
	for client, samples := range o.samples {
		a := summarize(samples, from, time.Now())
		for _, long := range a.long {
			o.logf("the client %s was without the API for %.1f s from %s: %s", client, long.length.Seconds(), o.clock(long.began), long.failure)
		}
		o.figure(operation+"."+client+"-outage", "%.1fs", a.longest.length.Seconds())
		o.figure(operation+"."+client+"-failed", "%d/%d", len(a.failed), a.requests)
		all[client] = a
	}
	return all
}

// wantUndisturbed holds the clients to the limits of a node.
func (o *oldClients) wantUndisturbed(operation string, from time.Time) {
	for client, a := range o.report(operation, from) {
		if a.requests == 0 || slices.ContainsFunc(a.long, func(long outage) bool { return long.length > o.allowedOutage(long) }) {
			o.Errorf("the client %s made %d requests, and was without the API for up to %.1f s", client, a.requests, a.longest.length.Seconds())
		}
	}
}

// wantWorking checks that each client's requests succeed now.
func (o *oldClients) wantWorking() {
	const period = 5 * time.Second
	from := time.Now()
	time.Sleep(period)
	o.mu.Lock()
	defer o.mu.Unlock()
	for client, samples := range o.samples {
		if a := summarize(samples, from, time.Now()); a.requests == 0 || len(a.failed) > 0 {
			o.Errorf("the client %s has no working API: %+v", client, samples[len(samples)-1])
		}
	}
}
