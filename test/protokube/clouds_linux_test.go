//go:build binaries

package protokube

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/realpeer"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const scalewayKey = "68757368-6875-4068-8573-687573686875"

// A vendor is a cloud as a node meets it.
type vendor struct {
	golden   string            // the cluster
	hosts    string            // of its API
	env      string            // buildEnvFile in kOps's nodeup/pkg/model/protokube.go
	header   string            // without which the metadata service refuses
	metadata map[string]string // by address and path: what kOps's protokube/pkg/protokube and the vendor's library read
}

var vendors = map[cluster.Cloud]vendor{
	cluster.AWS: {hosts: "ec2.us-east-1.amazonaws.com sts.us-east-1.amazonaws.com", env: "AWS_REGION=us-east-1", header: "X-Aws-Ec2-Metadata-Token", metadata: map[string]string{
		"169.254.169.254/latest/api/token":                                "session",
		"169.254.169.254/latest/dynamic/instance-identity/document":       `{"instanceId": "$id", "privateIp": "$addr", "region": "us-east-1"}`,
		"169.254.169.254/latest/meta-data/iam/security-credentials/":      "nodes",
		"169.254.169.254/latest/meta-data/iam/security-credentials/nodes": `{"Code": "Success", "AccessKeyId": "test", "SecretAccessKey": "test", "Token": "$secret", "Expiration": "2099-01-01T00:00:00Z"}`,
	}},
	cluster.Azure: {golden: "gossip-azure", hosts: "management.azure.com", header: "Metadata", metadata: map[string]string{
		"169.254.169.254/metadata/identity/oauth2/token": `{"access_token": "$secret", "expires_in": "3600", "resource": "https://management.core.windows.net/", "token_type": "Bearer"}`,
		"169.254.169.254/metadata/instance": `{"compute": {"name": "$id", "subscriptionId": "golden", "resourceGroupName": "$cluster",
			"tagsList": [{"name": "KubernetesCluster", "value": "$cluster"}]}, "network": {"interface": [{"ipv4": {"ipAddress": [{"privateIpAddress": "$addr"}]}}]}}`,
	}},
	cluster.DigitalOcean: {golden: "gossip-hetzner", hosts: "api.digitalocean.com", env: "DIGITALOCEAN_ACCESS_TOKEN=$secret", metadata: map[string]string{
		"169.254.169.254/metadata/v1/id":                                "$id",
		"169.254.169.254/metadata/v1/tags/":                             "KubernetesCluster:$hyphenated",
		"169.254.169.254/metadata/v1/interfaces/private/0/ipv4/address": "$addr",
		"169.254.169.254/metadata/v1/user-data":                         "$userData",
	}},
	cluster.GCE: {golden: "gossip-gce", hosts: "compute.googleapis.com", header: "Metadata-Flavor", metadata: map[string]string{
		"169.254.169.254/computeMetadata/v1/project/project-id":                      cloudtest.GoldenProject,
		"169.254.169.254/computeMetadata/v1/instance/attributes/cluster-name":        "$cluster",
		"169.254.169.254/computeMetadata/v1/instance/name":                           "$name",
		"169.254.169.254/computeMetadata/v1/instance/network-interfaces/0/ip":        "$addr",
		"169.254.169.254/computeMetadata/v1/instance/service-accounts/default/token": `{"access_token": "$secret", "expires_in": 3600, "token_type": "Bearer"}`,
	}},
	cluster.Hetzner: {golden: "gossip-hetzner", hosts: "api.hetzner.cloud", env: "HCLOUD_TOKEN=$secret", metadata: map[string]string{
		"169.254.169.254/hetzner/v1/metadata/instance-id": "$id",
	}},
	cluster.OpenStack: {
		golden: "minimal_openstack", hosts: "keystone.test",
		env: `OS_AUTH_URL=https://keystone.test/v3 OS_USERNAME=kops OS_PASSWORD=$secret OS_PROJECT_NAME=golden OS_DOMAIN_NAME=Default OS_REGION_NAME=
			OS_TENANT_ID= OS_TENANT_NAME= OS_PROJECT_ID= OS_PROJECT_DOMAIN_NAME= OS_PROJECT_DOMAIN_ID= OS_DOMAIN_ID=
			OS_APPLICATION_CREDENTIAL_ID= OS_APPLICATION_CREDENTIAL_SECRET= KOPS_OS_TLS_INSECURE_SKIP_VERIFY=`,
		metadata: map[string]string{
			"169.254.169.254/openstack/latest/meta_data.json": `{"uuid": "$id", "name": "$name", "meta": {"KubernetesCluster": "$cluster"}}`,
		},
	},
	cluster.Scaleway: {
		golden: "minimal_scaleway", hosts: "api.scaleway.com",
		env: "SCW_ACCESS_KEY=SCWHUSHHUSHHUSHHUSHH SCW_SECRET_KEY=" + scalewayKey + " SCW_DEFAULT_PROJECT_ID=11111111-1111-4111-8111-111111111111",
		metadata: map[string]string{ // kOps reads the zone with scw.ParseZone, which knows this older name
			"169.254.42.42/conf": `{"id": "$id", "tags": ["noprefix=kops.k8s.io/cluster=$cluster"], "location": {"zone_id": "par1"}}`,
		},
	},
}

// Only the cloud knows where the one peer is that has the record.
func TestKopssUnitsFindTheirSeedsOnEveryCloud(t *testing.T) {
	for c, v := range vendors {
		for _, unit := range []struct{ release, role, flags string }{
			{"1.35", "worker", "--gossip=true --master=false"}, {"1.35", "control-plane", "--gossip=true --master=true"}, {"1.36", "any", ""},
		} {
			t.Run(string(c)+"-"+unit.release+"-"+unit.role, func(t *testing.T) {
				inNetwork(t, func(n *network) {
					name, api, seen := n.build(c, unit.release)
					seed, self, m := first(seen, cluster.RoleControlPlane).Addr.String(), first(seen, cluster.RoleNode), n.newMachine()
					switch c {
					case cluster.AWS:
						self.Link = self.ID
					case cluster.Hetzner:
						m.routeByPublicAddress()
					}
					m.fakeCloud(v, api, strings.NewReplacer("$id", self.Link, "$name", self.ID, "$addr", m.addr, "$secret", cloudtest.Secret,
						"$cluster", name, "$hyphenated", strings.ReplaceAll(name, ".", "-"),
						"$userData", n.read(fixture.KopsSource(n, "1.36").Golden("gossip-hetzner")+"/data/hcloud_server_nodes-fsn1_user_data")))
					realpeer.StartMesh(n, "control-plane", meshAt(seed), "").Put(key("api.internal."+name), seed)
					member := realpeer.StartMember(n, "control-plane", memberAt(seed))

					here := strings.NewReplacer("--cloud=aws", "--cloud="+string(c), "minimal.example.com", name, "--master=true", unit.flags)
					m.start(here.Replace(n.unitFlags(unit.release)))
					m.awaitHosts("api.internal."+name, seed)
					n.await("it joins the secondary, too", func() bool { return member.Members() == 2 })
					if hasSecret(m.read("log")) {
						n.Error("its log has a secret")
					}
				})
			})
		}
	}
}

// The flags of kOps 1.36 name neither node nor cluster.
func TestARebootedNodeGossipsAlthoughItsCloudIsUnreachable(t *testing.T) {
	inNetwork(t, func(n *network) {
		name, handler, seen := n.build(cluster.Hetzner, "1.36")
		api, seed, m := "api.internal."+name, first(seen, cluster.RoleControlPlane).Addr.String(), n.newMachine()
		m.fakeCloud(vendors[cluster.Hetzner], handler, strings.NewReplacer("$id", first(seen, cluster.RoleNode).Link, "$secret", cloudtest.Secret))
		peer := realpeer.StartMesh(n, "control-plane", meshAt(seed), "")
		peer.Put(key(api), seed)
		kill := m.start("--cloud=hetzner")
		n.await("the address is saved", func() bool {
			saved, _ := os.ReadFile(m.root + "/var/lib/muster/legacy-belief.json")
			return strings.Contains(string(saved), seed)
		})
		kill()

		m.write("etc/hosts", "127.0.0.1\tlocalhost\n") // without the block, and without the name of the cloud's API
		m.start("--cloud=hetzner")
		m.awaitHosts(api, seed)
		nextSecond()
		peer.Put(key(api), two)
		m.awaitHosts(api, two)
		if log := m.read("log"); !strings.Contains(log, "using the saved node and cluster names") {
			n.Errorf("the log does not say that the cloud was unreachable:\n%s", log)
		}
	})
}

func hasSecret(text string) bool {
	return strings.Contains(text, cloudtest.Secret) || strings.Contains(text, scalewayKey)
}

// read returns the text of a file.
func (n *network) read(file string) string {
	data, err := os.ReadFile(file)
	n.check(err)
	return string(data)
}

// unitFlags returns the flags in a release's unit, which is that of a control-plane node on AWS.
func (n *network) unitFlags(release string) string {
	return regexp.MustCompile(`ExecStart=\S+ (.*)`).FindStringSubmatch(n.read(fixture.KopsSource(n, release).ProtokubeTasks()))[1]
}

// build returns a cluster as kOps makes it, with its cloud's API and its machines.
func (n *network) build(c cluster.Cloud, release string) (name string, api http.Handler, seen *cloud.Observation) {
	if c != cluster.AWS {
		site := cloudtest.ReadGolden(n, "1.36/"+vendors[c].golden, "cloudProvider: hetzner", "cloudProvider: "+string(c)).Build(n, fixture.KopsSource(n, release).Version)
		return site.Spec.Name, site, site.Inside()
	}
	at, err := url.Parse(awstest.Start(n))
	n.check(err)
	name = awstest.LoadSample(n, at.String(), "gossip-1.35").Name
	p, err := aws.New(n.Context(), aws.Config{Cluster: name})
	n.check(err)
	seen, err = p.Observe(n.Context())
	n.check(err)
	return name, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(at) }}, seen
}

func first(seen *cloud.Observation, role cluster.Role) cloud.Instance {
	for _, g := range seen.Groups {
		if g.Role == role && len(g.Instances) > 0 {
			return g.Instances[0]
		}
	}
	return cloud.Instance{}
}

// fakeCloud puts a machine into a cloud: the test answers under the vendor's names, to those who show the node's credentials.
func (m *machine) fakeCloud(v vendor, api http.Handler, own *strings.Replacer) {
	ca := testca.New(m)
	m.env = strings.Fields(own.Replace(v.env))
	m.write("etc/hosts", gateway+"\t"+v.hosts+"\n169.254.169.254\tmetadata.google.internal\n")
	m.write("etc/ssl/certs/ca-certificates.crt", string(ca.PEM()))
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.Host, "169.254."):
			v.serveMetadata(w, r, own)
		case hasSecret(fmt.Sprint(r.Header)) || strings.HasSuffix(r.URL.Path, "/auth/tokens"):
			api.ServeHTTP(w, r)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	m.serve(":80", handler)
	m.serve(":443", handler, ca.Issue(m, strings.Fields(v.hosts)...))
}

func (v vendor) serveMetadata(w http.ResponseWriter, r *http.Request, own *strings.Replacer) {
	// Libraries know their service by these.
	w.Header().Set("Metadata-Flavor", "Google")
	w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
	switch document, ok := v.metadata[r.Host+r.URL.Path]; {
	case !ok:
		http.NotFound(w, r)
	case v.header != "" && r.Method == http.MethodGet && r.Header.Get(v.header) == "":
		cloudtest.JSONStatus(w, http.StatusBadRequest, map[string]string{"error": "no header " + v.header})
	default:
		io.WriteString(w, own.Replace(document))
	}
}

// serve answers until it is closed or the test ends; with a certificate by TLS.
func (n *network) serve(at string, h http.Handler, certificates ...tls.Certificate) io.Closer {
	l, err := net.Listen("tcp4", at)
	n.check(err)
	if len(certificates) > 0 {
		l = tls.NewListener(l, &tls.Config{Certificates: certificates})
	}
	server := &http.Server{Handler: h}
	go server.Serve(l) // until Close
	n.Cleanup(func() { server.Close() })
	return server
}
