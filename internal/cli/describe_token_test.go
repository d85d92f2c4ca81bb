package cli_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// If the cloud denies every read, the description has what the state store knows.
func TestDescribeWithAnExpiredToken(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, "<ErrorResponse><Error><Code>ExpiredToken</Code><Message>The token hush-hush has expired</Message></Error></ErrorResponse>")
	}))
	defer server.Close()
	awstest.Environ(t, server.URL)
	dir := storeWith(t, "lyra.k8s.local", map[string]string{
		"config": "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: lyra.k8s.local}\nspec:\n  cloudProvider: aws\n  networkCIDR: 10.9.0.0/16\n" +
			"  subnets: [{cidr: 10.9.0.0/20, name: a, type: Public, zone: us-east-1a}]\n  topology: {dns: {type: None}}\n",
		"kops-version.txt":      "1.36.2",
		"instancegroup/control": "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: control, labels: {kops.k8s.io/cluster: lyra.k8s.local}}\nspec: {role: Master, subnets: [a]}\n",
		"instancegroup/nodes":   "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: nodes, labels: {kops.k8s.io/cluster: lyra.k8s.local}}\nspec: {role: Node, subnets: [a]}\n",
	})
	var out, errs bytes.Buffer
	code := cli.Main([]string{"describe", "cluster", "lyra.k8s.local", "--state", "file://" + dir}, strings.NewReader(""), &out, &errs)
	if code != cli.ExitOK || !strings.Contains(out.String(), "lyra.k8s.local   None   kOps") || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), "the session has expired; log in again: denied") {
		t.Errorf("exit %d, output\n%s\n%s", code, out.String(), errs.String())
	}
	if strings.Contains(out.String()+errs.String(), "hush") {
		t.Errorf("what AWS said of the token is repeated:\n%s", out.String())
	}
}
