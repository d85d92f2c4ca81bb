package explain

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// planned returns the plan for a cluster that gossips: a refusal, if it has no load balancer.
func planned(t *testing.T, balancer bool) plan.File {
	t.Helper()
	found, err := plan.Find(t.Context(), plan.Problem{
		Cluster: "atlas.k8s.local", Cloud: cluster.AWS, From: cluster.Gossip, To: cluster.None, Via: plan.Kops, Endpoints: plan.Balancer,
		BalancerAddresses: 3,
		Starts: []plan.Start{{State: plan.State{
			ControlPlane: plan.ControlPlaneNodes{GossipKnown: 3}, WorkerTemplates: plan.ClassSet(plan.Gossip), RunningWorkers: plan.ClassSet(plan.Gossip),
			NLBExists: balancer, NLBServesAPI: balancer, WorkersCanListInstances: true, DNSControllerDeployed: true, GossipPortsOpen: true,
		}}},
		Groups: []plan.Group{
			{Name: "control-plane", Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 3}},
			{Name: "nodes-a", Role: cluster.RoleNode, Live: map[string]int{"gossip": 20}},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return plan.NewFile(found, []plan.Fact{{Subject: "nodes-a", What: "launch template", Value: "version 4"}})
}

func TestDrawingsShowThePlanAndEscapeForeignText(t *testing.T) {
	f := planned(t, true)
	trace := []string{`it says "<never>" & stops`}
	for name, test := range map[string]struct {
		got   string
		wants []string
	}{
		"mermaid": {Mermaid(f, trace), []string{"flowchart TD\n", "s0 -->|", "c0[\"it says &#34;&lt;never&gt;&#34; &amp; stops\"]:::lost"}},
		"dot":     {Dot(f, trace), []string{"digraph plan {", "s12 -> s13", `label="it says \"<never>\" & stops", color=red`}},
		"html": {HTML(f, trace), []string{
			"<!doctype html>", "default-src 'none'", "How an unsafe order fails", "<li class=\"new\">load balancer serves 443 and 3988</li>", "<li class=\"gone\">load balancer serves 443</li>", "<li>it says &#34;&lt;never&gt;&#34; &amp; stops", "<details id=\"step-13\">", ">version 4</td>",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, want := range test.wants {
				if !strings.Contains(test.got, want) {
					t.Errorf("no %q in:\n%s", want, test.got)
				}
			}
			if strings.Contains(test.got, "<never>") && name != "dot" {
				t.Error("foreign text is not escaped")
			}
			for _, outside := range []string{"src=\"", "href=\"", "@import", "//", "<script"} {
				if name == "html" && strings.Contains(test.got, outside) {
					t.Errorf("the page may ask for something elsewhere: it has %q", outside)
				}
			}
		})
	}
}

func TestThePageOfARefusalShowsItsCounterexample(t *testing.T) {
	if got := HTML(planned(t, false), nil); !strings.Contains(got, `<ol class="lost">`) {
		t.Errorf("no trace in:\n%s", got)
	}
}

func TestThePageBeginsWithTheVerdictRisksAndAssumptions(t *testing.T) {
	f := planned(t, true)
	f.Certificate.Risks = []string{"cloud-init may rewrite the hosts file"}
	_, rest, _ := strings.Cut(HTML(f, nil), "<body>")
	for _, want := range []string{
		"gossip -&gt; None, 13 steps, ", "23 nodes replaced, no API downtime.", "Rollback is possible until step 13 starts.",
		"<h2>Risks</h2>", f.Certificate.Risks[0], "<h2>Assumptions</h2>", f.Certificate.Assumptions[0], "<h2>Steps</h2>", "<h2>States</h2>",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in:\n%s", want, HTML(f, nil))
		}
	}
}
