package kopsexec_test

import (
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

var updateGoldens = flag.Bool("update-goldens", false, "rewrite testdata/goldens; commit only what you understand")

// Each golden file has the output of describe, audit and plan for a cluster from kOps's own tests, given its cloud's
// API responses.
func TestOutsideAWSEveryGoldenIsDescribedAuditedAndPlanned(t *testing.T) {
	for _, name := range cloudtest.Goldens(t) {
		t.Run(name, func(t *testing.T) {
			// Findings depend on the patch version (MU324), and the transcripts must not change with the pin.
			c := seeGolden(t, cloudtest.ReadGolden(t, name), path.Dir(name)+".2")
			got, file := renderAll(t, c), "testdata/goldens/"+strings.ReplaceAll(name, "/", "-")+".txt"
			if *updateGoldens {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if diff := cmp.Diff(string(want), got); err != nil || diff != "" {
				t.Errorf("%s (-committed +got), %v:\n%s", file, err, diff)
			}
		})
	}
}

// In the table of docs/guides/clouds.md describe is "yes" where it has no gap, audit where it knows whether each group joins, and plan
// where a cluster of kOps 1.35 gets one as it is. Package open checks the other columns.
func TestOtherCloudsDocumentationMatchesObservationAndPlan(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/clouds.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, on := range append([]cluster.Cloud{cluster.AWS}, otherClouds...) {
		t.Run(string(on), func(t *testing.T) {
			g := cloudtest.ReadGolden(t, "1.35/minimal-dns-none")
			if on != cluster.AWS {
				g = gossipOn(t, on, "1")
			}
			p, _, err := seeGolden(t, g, "1.35.2").Problem(plan.Options{})
			if err != nil {
				t.Fatal(err)
			}
			c := seeGolden(t, g, kopstest.Version)
			_, row, _ := strings.Cut(string(page), "\n| "+string(on)+" | ")
			cells := strings.SplitN(row, " | ", 5)
			for column, whole := range map[int]bool{
				1: len(describe.Describe(c.Facts()).Unknown) == 0,
				2: !slices.ContainsFunc(c.Audit().Verdicts(), func(g audit.Group) bool { return g.Joinable == audit.Unknown }),
				3: len(p.Blocked) == 0,
			} {
				if descriptions := cells[column]; whole && descriptions != "yes" || !whole && !strings.HasPrefix(descriptions, "partly: ") {
					t.Errorf("column %d says %q; all of it works: %v", column+2, descriptions, whole)
				}
			}
		})
	}
}

// seeGolden observes a cluster as a version of kOps makes it.
func seeGolden(t *testing.T, g cloudtest.Golden, version string) *observe.Cluster {
	t.Helper()
	site := g.Build(t, version)
	s := &setup{t: t, name: site.Spec.Name, store: site.Store}
	var err error
	if site.Spec.Cloud == cluster.AWS {
		srv := httptest.NewServer(site)
		defer srv.Close()
		awstest.Environ(t, srv.URL)
		s.provider, err = aws.New(t.Context(), aws.Config{Cluster: s.name})
	} else {
		s.provider, err = providerOf(site)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s.see()
}

func renderAll(t *testing.T, c *observe.Cluster) string {
	t.Helper()
	var b strings.Builder
	d := describe.Describe(c.Facts())
	fmt.Fprintln(&b, "describe:", d.DNSMode, "on", d.Cloud, "by kOps", d.KopsVersion)
	for _, g := range d.Groups {
		fmt.Fprintf(&b, "  %s %s, %+v of %d, boots by %s: %s\n", g.Role, g.Name, g.Generations, g.Desired, g.BootPath, g.Leads)
	}
	for _, lb := range d.LoadBalancers {
		for _, l := range lb.Listeners {
			fmt.Fprintf(&b, "  %s load balancer %s:%d, %d healthy of %d\n", lb.Scheme, lb.Addresses, l.Port, l.Healthy, l.Targets)
		}
	}
	for _, line := range d.Attention {
		fmt.Fprintln(&b, "  attention:", line)
	}
	for _, g := range d.Unknown {
		fmt.Fprintln(&b, "  unknown:", g)
	}
	in := c.Audit()
	in.Now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	found := audit.Run(in, nil)
	fmt.Fprintln(&b, "audit: in the way of kOps 1.37:", len(audit.ReadyFor(in, found, kops.Release137).Blockers) > 0)
	for _, g := range found.Groups {
		fmt.Fprintf(&b, "  %s: %v\n", g.Name, g.Joinable)
	}
	for _, f := range found.Findings {
		fmt.Fprintln(&b, " ", f.ID, f.Subject)
	}
	for _, via := range []plan.Executor{plan.Kops, plan.Terraform} {
		fmt.Fprintf(&b, "plan via %s: %s\n", via, renderPlan(t, c, via))
	}
	return b.String()
}

func renderPlan(t *testing.T, c *observe.Cluster, via plan.Executor) string {
	t.Helper()
	p, _, err := c.Problem(plan.Options{Via: via, CreateBalancer: true})
	if err != nil {
		t.Fatal(err)
	}
	found, err := plan.Find(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	if found.Refused != nil {
		return "refused: " + found.Refused.Why
	}
	var steps []any
	for _, s := range found.Steps {
		steps = append(steps, s.ID)
	}
	return fmt.Sprintf("replaces workers %d, control plane %d: %s", found.Replaced.Workers, found.Replaced.ControlPlane, steps)
}
