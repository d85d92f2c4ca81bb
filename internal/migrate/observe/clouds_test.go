package observe_test

import (
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// seen observes a cluster that kOps rendered, by its state store and its cloud.
func seen(t *testing.T, name string) *observe.Cluster {
	t.Helper()
	g := cloudtest.ReadGolden(t, name)
	site := g.Build(t, g.Version)
	srv := httptest.NewServer(site)
	defer srv.Close()
	env := map[string]string{
		"HCLOUD_TOKEN": cloudtest.Secret, "HCLOUD_ENDPOINT": srv.URL,
		"SCW_ACCESS_KEY": "SCWHUSHHUSHHUSHHUSHH", "SCW_SECRET_KEY": "68757368-6875-4068-8573-687573686875", "SCW_API_URL": srv.URL,
	}
	p, err := open.Provider(t.Context(), g.Spec, open.Config{Getenv: func(k string) string { return env[k] }})
	if err != nil {
		t.Fatal(err)
	}
	c, err := observe.ReadStore(t.Context(), site.Store, g.Spec.Name)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Observe(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	return c
}

// A plan covers every running worker, and states before its first step what Muster cannot do on that cloud.
func TestPlansForWhatKopsMakesElsewhere(t *testing.T) {
	for _, name := range []string{"1.36/gossip-hetzner", "1.35/minimal_scaleway"} {
		for _, via := range []plan.Executor{plan.Kops, plan.Terraform} {
			t.Run(name+" "+string(via), func(t *testing.T) {
				c := seen(t, name)
				p, facts, err := c.Problem(plan.Options{Via: via})
				if err != nil {
					t.Fatal(err)
				}
				for _, g := range p.Groups {
					i := slices.IndexFunc(c.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
					if i < 0 || g.Role != c.Spec.Groups[i].Role || g.Size() != c.Spec.Groups[i].Size() {
						t.Errorf("group %+v, and the spec has %+v", g, c.Spec.Groups)
					}
				}
				if len(p.Groups) != len(c.Spec.Groups) {
					t.Errorf("groups %+v, want %d", p.Groups, len(c.Spec.Groups))
				}
				found, err := plan.Find(t.Context(), p)
				if via == plan.Terraform && c.Spec.Cloud == cluster.Scaleway {
					if err != nil || found.Refused == nil || !strings.Contains(found.Refused.Why, "etcd's volumes") {
						t.Errorf("%+v, %v; want a refusal for etcd's sake", found.Refused, err)
					}
					return
				}
				if err != nil || found.Refused != nil {
					t.Fatalf("no plan: %+v, %v", found.Refused, err)
				}
				if found.Replaced.Workers == 0 {
					t.Errorf("no worker is replaced: %+v", found.Steps)
				}
				text := explain.Plan(plan.NewFile(found, facts))
				if first, _, _ := strings.Cut(text, "  1  "); (via == plan.Terraform) != strings.Contains(first, "muster reconcile cannot run this plan on "+string(c.Spec.Cloud)) {
					t.Errorf("via Terraform, and only so, a person has to go through it:\n%s", text)
				}
				if via == plan.Terraform {
					noneIsDestroyed(t, found)
				}
			})
		}
	}
}

// machine matches an apply of something that is a machine.
var machine = regexp.MustCompile(`-target='?(hcloud_server|digitalocean_droplet|scaleway_instance_server)`)

// noneIsDestroyed checks that Terraform is never told to apply machines unless it replaces one that was drained.
func noneIsDestroyed(t *testing.T, found plan.Plan) {
	t.Helper()
	replaced := 0
	for _, s := range found.Steps {
		for i, line := range s.How {
			if !machine.MatchString(line) {
				continue
			}
			replaced++
			if !strings.Contains(line, "terraform apply -replace=") || !strings.HasPrefix(s.How[i-2], "  kubectl drain NODE") {
				t.Errorf("step %d, %s: %q", s.Number, s.ID, s.How)
			}
		}
	}
	if replaced < 3 {
		t.Errorf("%d steps replace machines, want those of canaries, workers and the control plane", replaced)
	}
}
