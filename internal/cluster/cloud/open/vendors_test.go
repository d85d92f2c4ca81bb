package open

import (
	"net/http/httptest"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud/azure"
	"github.com/muster-dev/muster/internal/cluster/cloud/gce"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

func TestProjectAndResourceGroupAreTheSpecs(t *testing.T) {
	other := func(string) string { return "other" }
	g := gce.FromEnv("", other)
	if configureGCE(&g, cloudtest.ReadGolden(t, "1.36/gossip-gce").Spec); g.Project != "testproject" {
		t.Errorf("project %s", g.Project)
	}
	a := azure.FromEnv("", other)
	configureAzure(&a, cloudtest.ReadGolden(t, "1.36/gossip-azure", "    azure:\n", "    azure:\n      resourceGroupName: shared\n").Spec)
	if a.Subscription == "other" || a.ResourceGroup != "shared" {
		t.Errorf("subscription %s, resource group %s", a.Subscription, a.ResourceGroup)
	}
}

func TestOnOpenStackTheSpecNamesTheBalancerAndAcceptsTheCertificate(t *testing.T) {
	g := cloudtest.ReadGolden(t, "1.36/openstack_floatingip",
		"    dns: {}\n", "    loadBalancer: {type: Public}\n", "api.floatingip-openstack.k8s.local", "k8s.example.net",
		"    openstack:\n", "    openstack:\n      insecureSkipVerify: true\n")
	srv := httptest.NewTLSServer(g.Build(t, "1.36.2"))
	defer srv.Close()
	env := map[string]string{"OS_AUTH_URL": srv.URL + "/v3", "OS_USER_ID": "kops", "OS_PASSWORD": cloudtest.Secret}
	p, err := Provider(t.Context(), g.Spec, Config{Getenv: func(k string) string { return env[k] }})
	if err != nil {
		t.Fatal(err)
	}
	if o, err := p.Observe(t.Context()); err != nil || len(o.LoadBalancers) != 1 || o.LoadBalancers[0].Name != "k8s.example.net" {
		t.Errorf("%+v, %v", o, err)
	}
}
