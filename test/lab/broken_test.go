//go:build binaries && full

package lab

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// A damage changes what AWS answers about a cluster.
type damage func(answer []byte) []byte

// inAnswers replaces what matches a pattern.
func inAnswers(pattern, by string) damage {
	return func(answer []byte) []byte { return regexp.MustCompile(pattern).ReplaceAll(answer, []byte(by)) }
}

// inUserData does so in the user-data of the groups of a role.
func inUserData(role, pattern, by string) damage {
	return func(answer []byte) []byte {
		return regexp.MustCompile(`[A-Za-z0-9+/=]{1000,}`).ReplaceAllFunc(answer, func(encoded []byte) []byte {
			text, err := base64.StdEncoding.AppendDecode(nil, encoded)
			if err != nil || !bytes.Contains(text, []byte("InstanceGroupRole: "+role)) {
				return encoded
			}
			return base64.StdEncoding.AppendEncode(nil, inAnswers(pattern, by)(text))
		})
	}
}

// inflict makes the programs of a test see an emulated AWS with the damage. Its state store stays whole.
func (d damage) inflict(t *testing.T, aws string) {
	t.Helper()
	target, err := url.Parse(aws)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		defer r.Body.Close()
		answer, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(d(answer)))
		r.Header.Del("Content-Length")
		return err
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
}

// What a worker of the lab says when it fails.
const (
	refused    = "connection refused"
	distrusted = "x509: certificate is valid for"
	noAPI      = "no address for api.internal.atlas.k8s.local answers"
)

var brokenClusters = []struct {
	name       string
	damage     damage
	hosts      string // or what is in a node's hosts file
	wantPrefix string // how the finding begins: with the broken link
	meets      string // what stops a worker in the lab; empty where a lab has no such link
}{
	{name: "a template of another cluster", damage: inUserData("Node", `ClusterName: \w+`, "ClusterName: other"), wantPrefix: audit.LinkBoot},
	{name: "a template of another group", damage: inUserData("Node", `InstanceGroupName: .*`, "InstanceGroupName: gpu"), wantPrefix: audit.LinkBoot},
	{name: "a stale label on a group", damage: inAnswers(`<Value>nodes-us-east-1a<`, "<Value>nodes-old<"), wantPrefix: audit.LinkBoot},
	{name: "a stale hash", damage: inUserData("Node", `NodeupConfigHash: .*`, "NodeupConfigHash: b2xk"), wantPrefix: audit.LinkHash},
	{name: "a stale hash on the control plane", damage: inUserData("ControlPlane", `NodeupConfigHash: .*`, "NodeupConfigHash: b2xk"), wantPrefix: audit.LinkHash},
	{name: "a dead first server", damage: inUserData("Node", `0\.250:3988`, "0.2:3988"), wantPrefix: audit.LinkEndpoints, meets: refused},
	{name: "a load balancer that has moved", damage: inAnswers(`\.250<`, ".251<"), wantPrefix: audit.LinkEndpoints, meets: refused},
	{name: "dead addresses of the API", damage: inUserData("Node", `(?m)\.250$`, ".2"), wantPrefix: audit.LinkNames, meets: noAPI},
	{name: "another port", damage: inUserData("Node", `:3988/`, ":3989/"), wantPrefix: audit.LinkController, meets: refused},
	{name: "no listener for the API", damage: inAnswers(`<Port>443<`, "<Port>444<"), wantPrefix: audit.LinkAPI, meets: noAPI},
	{name: "no listener for kops-controller", damage: inAnswers(`<Port>3988<`, "<Port>3989<"), wantPrefix: audit.LinkController, meets: refused},
	{name: "listeners that end TLS", damage: inAnswers(`<Protocol>TCP<`, "<Protocol>TLS<"), wantPrefix: audit.LinkAPI},
	{name: "unhealthy targets", damage: inAnswers(`<State>healthy<`, "<State>unhealthy<"), wantPrefix: audit.LinkAPI, meets: noAPI},
	{name: "no CA", damage: inUserData("Node", `  CACertificates: \|\n(    .*\n)+`, ""), wantPrefix: audit.LinkCertificate, meets: distrusted},
	{name: "no name to check", damage: inUserData("Node", `  tlsServerName: .*\n`, ""), wantPrefix: audit.LinkCertificate, meets: distrusted},
	{name: "another name to check", damage: inUserData("Node", `tlsServerName: kops-controller`, "tlsServerName: api"), wantPrefix: audit.LinkCertificate, meets: distrusted},
	{name: "no rule for port 3988", damage: inAnswers(`(from|to)Port>3988<`, "${1}Port>3989<"), wantPrefix: audit.LinkNetwork, meets: refused},
	{name: "a workers' role that is too narrow", damage: inAnswers(`DescribeInstanceTypes`, "DescribeImages"), wantPrefix: audit.LinkPermissions},
	{name: "a role that attaches no volumes", damage: inAnswers(`AttachVolume`, "DescribeVolumes"), wantPrefix: audit.LinkPermissions},
	{name: "a hosts file without the API", hosts: "127.0.0.1 localhost\n", wantPrefix: "/etc/hosts has no address"},
	{name: "a hosts file with a dead address", hosts: "10.0.0.1 api.internal.atlas.k8s.local\n", wantPrefix: "/etc/hosts has only"},
}

func TestBrokenClustersFailWhereAuditPredicts(t *testing.T) {
	bin(t)
	aws := awstest.Start(t)
	sample := awstest.LoadSample(t, aws, "none-1.36")
	for _, tt := range brokenClusters {
		t.Run(tt.name, func(t *testing.T) {
			of := []string{"cluster", sample.Name, "--state", "s3://kops-state", "--no-probes"}
			if tt.damage != nil {
				tt.damage.inflict(t, aws)
			} else {
				of = append(of, "--hosts", hostsOfANode(t, aws, tt.hosts))
			}
			found := answer[audit.Report](t, []string{"audit"}, of).NodesAtRisk()
			if len(found) == 0 || !strings.HasPrefix(found[0].Observed, tt.wantPrefix) {
				t.Fatalf("audit finds %+v; want %q", found, tt.wantPrefix)
			}
			t.Run("rehearsed", func(t *testing.T) {
				r, code := rehearse(t, of...)
				why := r.Rehearsals[0].Refused
				if failed := code == 1 && slices.Contains(failedRules(r), "joins"); !failed && code != 4 || !strings.Contains(why+details(r), found[0].Observed) {
					t.Errorf("exit %d; want a failure or a refusal with %q\n%s%s", code, found[0].Observed, why, details(r))
				}
				if code == 4 {
					return // there is no plan, and so no lab
				}
				gates := r.Rehearsals[0].Rules[0]
				if tt.meets != "" && (gates.Satisfied || !strings.Contains(gates.Detail, "requirement "+tt.wantPrefix) || !strings.Contains(gates.Detail, tt.meets)) {
					t.Errorf("%+v; want a worker that fails at %s with %q", gates, tt.wantPrefix, tt.meets)
				}
			})
		})
	}
}

// kOps takes a stored group's cluster from its folder (1.36.2, pkg/client/simple/vfsclientset/instancegroup.go:82).
func TestBrokenClustersAreNotThoseWithAStaleLabelInTheStore(t *testing.T) {
	bin(t)
	aws := awstest.Start(t)
	awstest.LoadSample(t, aws, "none-1.36")
	st, err := open.Store(t.Context(), "s3://kops-state", open.Config{Getenv: os.Getenv, Notice: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = store.Update(t.Context(), st, "atlas.k8s.local/instancegroup/nodes-us-east-1a", func(old []byte) ([]byte, error) {
		const label = "kops.k8s.io/cluster: "
		if !bytes.Contains(old, []byte(label)) {
			return nil, fmt.Errorf("no label in %q", old)
		}
		return inAnswers(label+".*", label+"old.k8s.local")(old), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if r, code := rehearse(t, "cluster", "atlas.k8s.local", "--state", "s3://kops-state", "--no-probes"); code != 0 {
		t.Errorf("exit %d; want 0\n%s", code, details(r))
	}
}

// hostsOfANode returns a value for --hosts by which some instance has a hosts file.
func hostsOfANode(t *testing.T, aws, text string) string {
	t.Helper()
	client := ec2.New(ec2.Options{Region: awstest.Region, BaseEndpoint: &aws, Credentials: credentials.NewStaticCredentialsProvider("test", "test", "")})
	all, err := client.DescribeInstances(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return *all.Reservations[0].Instances[0].InstanceId + "=" + file
}
