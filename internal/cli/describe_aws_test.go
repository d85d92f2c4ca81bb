//go:build kops

package cli_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// described is what a caller reads of "describe cluster -o json".
type described struct {
	Topology    string
	KopsVersion string
	Groups      []struct {
		Name, Role, BootPath, Leads string
		Addresses, Servers          []string
		Generations                 map[string]int
	}
	LoadBalancers []struct {
		Class     string
		Listeners []struct{ Port, Healthy, Targets int }
	}
	Permissions []struct {
		Role, Breadth string
		Excess        []string
	}
	Attention []string
	Unknown   []struct{ What string }
	Calls     []struct{ Action, Permission string }
}

func describeCluster(t *testing.T, name string) described {
	t.Helper()
	var out, errs bytes.Buffer
	args := []string{"describe", "cluster", name, "--state", "s3://kops-state", "-o", "json", "--explain-calls"}
	if code := cli.Main(args, strings.NewReader(""), &out, &errs); code != cli.ExitOK {
		t.Fatalf("muster %s: exit %d\n%s", strings.Join(args, " "), code, errs.String())
	}
	var d described
	if err := json.Unmarshal(out.Bytes(), &d); err != nil {
		t.Fatal(err)
	}
	out.Reset()
	if code := cli.Main(args[:5], strings.NewReader(""), &out, &errs); code != cli.ExitOK {
		t.Fatalf("exit %d\n%s", code, errs.String())
	}
	t.Logf("\n%s", out.String())
	return d
}

// brief is what the description of a sample promises.
type brief struct {
	Topology, Balancer       string
	Masters, Workers         int
	WorkersBoot, MastersBoot string
	Addresses, Servers       int    // of the workers' template
	WorkerRole               string // how broad
	Attention                string // a part of it
}

func briefOf(d described) brief {
	b := brief{Topology: d.Topology}
	for _, g := range d.Groups {
		n := g.Generations["new"]
		if g.Role == "Node" {
			b.Workers += n
			b.WorkersBoot, b.Addresses, b.Servers = g.BootPath, len(g.Addresses), len(g.Servers)
		} else {
			b.Masters += n
			b.MastersBoot = g.BootPath
		}
	}
	for _, lb := range d.LoadBalancers {
		b.Balancer = lb.Class
		for _, l := range lb.Listeners {
			if l.Healthy > 0 && l.Healthy == l.Targets {
				b.Balancer += map[int]string{443: " API", 3988: " kops-controller"}[l.Port]
			}
		}
	}
	for _, p := range d.Permissions {
		if strings.HasPrefix(p.Role, "nodes.") {
			b.WorkerRole = p.Breadth
		}
	}
	b.Attention = strings.Join(d.Attention, "; ")
	return b
}

// TestAWSDescribeSamples: describe shows of each sample what its description says.
func TestAWSDescribeSamples(t *testing.T) {
	names := fixture.Samples(t)
	url := awstest.Start(t)
	want := map[string]brief{
		"gossip-1.35":            {"gossip", "network API", 3, 3, "gossip", "gossip", 0, 0, "broad", ""},
		"gossip-1.35-classic-lb": {"gossip", "classic API", 3, 2, "gossip", "gossip", 0, 0, "broad", ""},
		"gossip-1.35-no-lb": {"gossip", "", 1, 2, "gossip", "gossip", 0, 0, "broad",
			"no load balancer: to migrate, plan with --create-balancer or --endpoints list"},
		"hybrid-1.36": {"hybrid", "network API kops-controller", 3, 3, "addresses", "gossip", 3, 3, "narrow", ""},
		"hybrid-1.36-empty-endpoints": {"hybrid", "network API kops-controller", 3, 3, "name", "gossip", 0, 1, "narrow",
			"nodes-us-east-1a: no new node can join: endpoints: the user data has no API address, only the name kops-controller.internal.atlas.k8s.local, which a new node cannot resolve"},
		"none-1.36": {"none", "network API kops-controller", 3, 3, "addresses", "addresses", 3, 3, "narrow", ""},
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			sample := awstest.LoadSample(t, url, name)
			d := describeCluster(t, sample.Name)
			if d.KopsVersion != sample.KopsVersion() {
				t.Errorf("kOps %s; want %s", d.KopsVersion, sample.KopsVersion())
			}
			if diff := cmp.Diff(want[name], briefOf(d)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			allowed := map[string]bool{}
			for _, p := range aws.Permissions() {
				allowed[p] = true
			}
			for _, c := range d.Calls {
				if !allowed[c.Permission] {
					t.Errorf("call %s needs %q, which the operator's policy lacks", c.Action, c.Permission)
				}
			}
			if len(d.Calls) == 0 {
				t.Error("no calls are explained")
			}
		})
	}
}
