package kopsexec_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/gophercloud/gophercloud/v2"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/azure"
	"github.com/muster-dev/muster/internal/cluster/cloud/digitalocean"
	"github.com/muster-dev/muster/internal/cluster/cloud/gce"
	"github.com/muster-dev/muster/internal/cluster/cloud/hetzner"
	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/scaleway"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// elsewhere is a setup on another cloud than AWS, for a synctest bubble. It fails the test if a worker is ever without a path,
// if a machine is deleted undrained, or while another is away.
type elsewhere struct {
	*setup
	site    *cloudtest.Site
	deleted int
	began   time.Time // of the first run
	// stranded is how many workers a person had left without a path.
	stranded int
	// deleting is called before kOps deletes a machine. If it returns false, kOps dies right after.
	deleting func() bool
}

func setupOn(t *testing.T, g cloudtest.Golden, version string) *elsewhere {
	t.Helper()
	site := g.Build(t, version)
	provider, err := providerOf(site)
	if err != nil {
		t.Fatal(err)
	}
	provider = struct{ cloud.Provider }{provider} // a site has no machine types, images, quotas or volumes; test/clouds does
	s := &elsewhere{site: site, setup: &setup{
		t: t, name: g.Spec.Name, store: site.Store, provider: provider, kube: kubetest.New(), mesh: &fakeMesh{}, poll: 2 * time.Minute, create: true,
	}}
	s.find = func(version string) *kopsbin.Kops {
		return &kopsbin.Kops{Path: "kops", Version: version, Start: func(ctx context.Context, args []string, out io.Writer) error {
			if args[0] == "update" && !slices.Contains(args, "--yes") { // every update of the site is complete
				_, err := io.WriteString(out, "No changes need to be applied\n")
				return err
			}
			return s.runKops(ctx, version, args)
		}}
	}
	time.Sleep(time.Hour)
	s.runBooter(&kopstest.Booter{Cluster: s.name, Store: s.store, Provider: inside{site: site}, Environment: inside{site: site}, Kube: s.kube.Client(t), Every: 47 * time.Second})
	return s
}

func (s *elsewhere) runKops(ctx context.Context, version string, args []string) error {
	ctx, die := context.WithCancel(ctx)
	defer die()
	if args[0] == "delete" && slices.Contains(args, "--yes") {
		s.checkSpare(args[2])
		if s.deleted++; s.deleting != nil && !s.deleting() {
			die()
		}
	}
	err := s.site.Kops(ctx, version, args...)
	if stranded, _ := s.site.Census(); stranded > s.stranded && err == nil {
		s.t.Errorf("%d workers have no path after kops %s", stranded, args)
	}
	if ctx.Err() != nil {
		return errors.New("killed")
	}
	return err
}

func (s *elsewhere) checkSpare(id string) {
	for _, g := range s.site.Inside().Groups {
		for _, i := range g.Instances {
			switch {
			case i.Link != id && i.State == "running" && s.kube.Node(i.ID) == nil:
				s.t.Errorf("%s is deleted while %s is no node", id, i.ID)
			case i.Link != id && g.Role == cluster.RoleControlPlane && s.site.Spec.Cloud == cluster.DigitalOcean &&
				time.Since(s.kube.Node(i.ID).Status.Conditions[0].LastTransitionTime.Time) < 5*time.Minute:
				s.t.Errorf("%s is deleted before %s has passed the load balancer's five checks", id, i.ID)
			case i.Link == id && len(s.kube.Pods("web-"+i.ID)) > 0:
				s.t.Errorf("%s is deleted undrained", i.ID)
			}
		}
	}
}

// runPlan runs a plan in a new process, and plays the operator for its manual actions.
func (s *elsewhere) runPlan(f plan.File, c reconcile.Config, want string) reconcile.Result {
	s.t.Helper()
	s.began = cmp.Or(s.began, time.Now())
	progress := &trace{t: s.t, afterStep: s.checkLaunches}
	c.Plan, c.Store, c.Owner, c.Progress = f, s.store, "test", progress
	c.Executor = s.executor(f, func(c *kopsexec.Config) { c.JoinWithin, c.DrainWithin, c.Began = 0, 0, s.began })
	s.release(f)
	for turn := 0; ; turn++ {
		r, err := reconcile.Run(s.t.Context(), c)
		switch {
		case err == nil && r.Ended == want:
			return r
		case turn < 2 && strings.Contains(r.Why, "set spec.api.loadBalancer"):
			s.edit("config", "    dns: {}\n", "    loadBalancer: {type: Public}\n")
			if err := s.runKops(s.t.Context(), f.KopsVersion(), []string{"update", "cluster", "--yes"}); err != nil {
				s.t.Fatal(err)
			}
		case turn < 2 && strings.Contains(r.Why, "no node left to replace"): // on OpenStack, an edit of the spec makes a bastion outdated too
			bastions, _ := lists.Find(s.see().Cloud.Groups, func(g cloud.Group) bool { return g.Role == cluster.RoleBastion })
			if err := s.site.Kops(s.t.Context(), kopstest.Version, "delete", "instance", bastions.Instances[0].ID, "--cloudonly", "--surge=false", "--yes"); err != nil {
				s.t.Fatal(err)
			}
		default:
			s.t.Fatalf("%+v, %v; want %s\n%s\n%s", r, err, want, explain.Plan(f), progress)
		}
	}
}

func (s *elsewhere) edit(key string, pairs ...string) {
	s.t.Helper()
	_, err := store.Update(s.t.Context(), s.store, s.name+"/"+key, func(old []byte) ([]byte, error) {
		return []byte(strings.NewReplacer(pairs...).Replace(string(old))), nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// byHand has a person update the cluster with kOps 1.36, and replace so many machines of a role.
func (s *elsewhere) byHand(role cluster.Role, n int) {
	s.t.Helper()
	err := s.site.Kops(s.t.Context(), kopstest.Version, "update", "cluster", "--yes")
	for _, g := range s.site.Inside().Groups {
		for _, i := range g.Instances {
			if g.Role == role && n > 0 {
				n--
				s.kube.RemoveNode(i.ID)
				err = errors.Join(err, s.site.Kops(s.t.Context(), kopstest.Version, "delete", "instance", i.Link, "--cloudonly", "--surge=false", "--yes"))
				time.Sleep(2 * time.Minute)
			}
		}
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// inside is a site to the machines that boot in it.
type inside struct {
	cloud.Provider
	site *cloudtest.Site
}

func (w inside) Observe(context.Context) (*cloud.Observation, error) { return w.site.Inside(), nil }
func (w inside) Prepare(context.Context, *observe.Cluster) error     { return nil }
func (w inside) Boot(_ context.Context, _ cloud.Group, i cloud.Instance) error {
	return w.site.Boot(i.ID)
}

// providerOf returns the product's own provider, whose requests the site answers in this process.
func providerOf(site *cloudtest.Site) (cloud.Provider, error) {
	const url = "https://cloud.invalid"
	name, via := site.Spec.Name, rest.Transport{Base: site}
	switch site.Spec.Cloud {
	case cluster.Azure:
		return azure.New(azure.Config{Cluster: name, Subscription: cloudtest.GoldenProject, Credential: azureLogin{}, Endpoint: url, HTTP: via})
	case cluster.DigitalOcean:
		return digitalocean.New(digitalocean.Config{Cluster: name, Token: cloudtest.Secret, Endpoint: url, HTTP: via})
	case cluster.GCE:
		login := `{"type": "authorized_user", "refresh_token": "hush", "token_uri": "` + url + `/token"}`
		return gce.New(gce.Config{Cluster: name, Project: cloudtest.GoldenProject, Credentials: []byte(login), Compute: url, Projects: url, Storage: url, HTTP: via})
	case cluster.Hetzner:
		return hetzner.New(hetzner.Config{Cluster: name, Token: cloudtest.Secret, Endpoint: url, HTTP: via})
	case cluster.OpenStack:
		return openstack.New(openstack.Config{Cluster: name, Auth: gophercloud.AuthOptions{IdentityEndpoint: url + "/v3", UserID: "kops", Password: cloudtest.Secret}, HTTP: via})
	default:
		return scaleway.New(scaleway.Config{Cluster: name, AccessKey: "SCWHUSHHUSHHUSHHUSHH", SecretKey: "68757368-6875-4068-8573-687573686875", Region: "fr-par", Endpoint: url, HTTP: via})
	}
}

type azureLogin struct{}

func (azureLogin) GetToken(context.Context, policy.TokenRequestOptions) (azcore.AccessToken, error) {
	return azcore.AccessToken{Token: cloudtest.Secret, ExpiresOn: time.Now().Add(time.Hour)}, nil
}

// gossipOn returns a cloud's golden gossip cluster, with two workers and so many control-plane nodes.
func gossipOn(t *testing.T, c cluster.Cloud, members string) cloudtest.Golden {
	t.Helper()
	name := map[cluster.Cloud]string{
		cluster.Azure: "gossip-azure", cluster.DigitalOcean: "gossip-hetzner", cluster.GCE: "gossip-gce",
		cluster.Hetzner: "gossip-hetzner", cluster.OpenStack: "minimal_openstack", cluster.Scaleway: "minimal_scaleway",
	}[c]
	sized := func(n, role string) string { return "maxSize: " + n + "\n  minSize: " + n + "\n  role: " + role }
	return cloudtest.ReadGolden(t, "1.36/"+name, "cloudProvider: hetzner", "cloudProvider: "+string(c),
		sized("1", "Node"), sized("2", "Node"), sized("1", "Master"), sized(members, "Master"))
}

var otherClouds = []cluster.Cloud{cluster.DigitalOcean, cluster.Azure, cluster.GCE, cluster.Hetzner, cluster.OpenStack, cluster.Scaleway}

// onEveryCloud runs a test on each cloud but AWS.
func onEveryCloud(t *testing.T, test func(t *testing.T, c cluster.Cloud)) {
	for _, c := range otherClouds {
		t.Run(string(c), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, c) }) })
	}
}

// hybridOn is a setup of a cluster that kOps 1.36 made.
func hybridOn(t *testing.T, c cluster.Cloud) *elsewhere {
	t.Helper()
	if c == cluster.OpenStack {
		return setupOn(t, cloudtest.ReadGolden(t, "1.36/openstack_floatingip", "    dns: {}\n", "    loadBalancer: {type: Public}\n"), kopstest.Version)
	}
	return setupOn(t, gossipOn(t, c, "1"), kopstest.Version)
}

func (s *elsewhere) checkArrived(deleted int) {
	s.t.Helper()
	if stranded, gossiping := s.site.Census(); stranded+gossiping > 0 || s.deleted != deleted {
		s.t.Errorf("%d workers without a path, %d machines of before, %d deleted; want 0, 0, %d", stranded, gossiping, s.deleted, deleted)
	}
	for _, g := range s.site.Inside().Groups {
		for _, i := range g.Instances {
			if n := s.kube.Node(i.ID); n == nil || n.Spec.Unschedulable {
				s.t.Errorf("%s takes no pods", i.ID)
			}
		}
	}
	if f := s.plan(cluster.None); len(f.Steps) > 0 {
		s.t.Errorf("there is more to do:\n%s", explain.Plan(f))
	}
	if in := s.blockersFor137(); len(in) > 0 {
		s.t.Errorf("blockers of kOps 1.37: %q", in)
	}
}

func (s *elsewhere) blockersFor137() []string {
	in := s.see().Audit()
	in.Now = time.Now()
	return audit.ReadyFor(in, audit.Run(in, nil), kops.Release137).Blockers
}

func (s *elsewhere) checkRefused(descriptions string) {
	s.t.Helper()
	s.checkRefusedFor(plan.Options{}, descriptions)
}

func (s *elsewhere) checkRefusedFor(ask plan.Options, descriptions string) {
	s.t.Helper()
	p, _, err := s.see().Problem(ask)
	if err != nil {
		s.t.Fatal(err)
	}
	if found, err := plan.Find(s.t.Context(), p); err != nil || found.Refused == nil || !strings.Contains(found.Refused.Why, descriptions) {
		s.t.Errorf("%+v, %v; want a refusal that says %q", found.Refused, err, descriptions)
	}
}

// migrateManyGroups migrates a cluster with an instance group for each control-plane node. kops create cluster makes those,
// but no golden file has them.
func migrateManyGroups(t *testing.T, c cluster.Cloud) {
	g := gossipOn(t, c, "1").WithGroup(t, "second", cluster.RoleControlPlane, 1).WithGroup(t, "third", cluster.RoleControlPlane, 1).
		WithGroup(t, "batch", cluster.RoleNode, 1).WithGroup(t, "spare", cluster.RoleNode, 0)
	if c == cluster.OpenStack {
		g = g.WithGroup(t, "bastions", cluster.RoleBastion, 1)
	}
	s := setupOn(t, g, "1.35.2")
	for _, g := range describe.Describe(s.see().Facts()).Groups {
		if g.Generations != (describe.Generations{New: g.Desired}) {
			t.Errorf("%s is described as %+v of %d", g.Name, g.Generations, g.Desired)
		}
	}
	want := 6
	if c == cluster.Azure {
		s.byHand(cluster.RoleControlPlane, 3)
	}
	if c == cluster.Azure || c == cluster.OpenStack {
		want += 3 // by way of hybrid
	}
	s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedDone)
	s.checkArrived(want)
}
