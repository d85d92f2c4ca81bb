//go:build kops

package cli_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
)

// deny puts a proxy in front of the emulated AWS, which refuses some actions of EC2, IAM and Auto Scaling.
func (d *sampleDesk) deny(actions ...string) {
	emulator, err := url.Parse(os.Getenv("AWS_ENDPOINT_URL"))
	d.must(err)
	forward := httputil.NewSingleHostReverseProxy(emulator)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the emulator refuses a part of a request
		if form, _ := url.ParseQuery(string(body)); slices.Contains(actions, form.Get("Action")) {
			const denial = "<Error><Code>AccessDenied</Code><Message>not authorized</Message></Error>"
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Response>"+denial+"<Errors>"+denial+"</Errors></Response>") // EC2 reads the second
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		forward.ServeHTTP(w, r)
	}))
	d.t.Cleanup(proxy.Close)
	d.t.Setenv("AWS_ENDPOINT_URL", proxy.URL)
}

func TestAWSTheReadOnlyPolicyOfAnEarlierReleaseKeepsItsExitCodes(t *testing.T) {
	lackedBy16d3eb5 := []string{"DescribeVolumes", "GetPolicy", "GetPolicyVersion"} // and by b1a2529
	// The policy of 6817821 has only DescribeWarmPool more than that of 4a151cb.
	lackedBy4a151cb := append([]string{"DescribeWarmPool", "DescribeImages", "DescribeInstanceAttribute", "DescribeSubnets"}, lackedBy16d3eb5...)

	d := newSampleDesk(t, "gossip-1.35")
	d.install("my cache/muster/kops/kops-"+d.seen.Version, `case "$*" in version*) echo `+d.seen.Version+`;; *) echo No changes need to be applied; esac`)
	file := filepath.Join(t.TempDir(), "plan.yaml")
	want := func(code int, args ...string) {
		t.Helper()
		got, out := d.run(append(args, "--state", emulatedState)...)
		text := strings.Join(strings.Fields(out), " ")
		if got != code || !strings.Contains(text, "etcd volumes: ec2:DescribeVolumes") || !strings.Contains(text, "muster iam operator-policy") || strings.Contains(text, "Ready.") {
			t.Errorf("muster %s exits with %d; want %d, what was not checked, and the command for the policy:\n%s", args, got, code, out)
		}
	}
	reconcile := []string{"reconcile", "cluster", d.name, "--plan", file, "--kops", filepath.Join(d.bin, cachedKops)}
	wantCodesOfEveryRelease := func() {
		t.Helper()
		want(cli.ExitOK, "audit", "cluster", d.name, "--no-probes", "--fail-on", "critical")
		want(cli.ExitOK, "plan", "cluster", d.name, "-o", file)
		want(cli.ExitOK, reconcile...)
		want(cli.ExitFindings, "fleet", "audit", "--no-probes", "-o", "json")
	}

	d.deny(lackedBy16d3eb5...)
	wantCodesOfEveryRelease()
	want(cli.ExitOK, "audit", "cluster", d.name, "--no-probes", "--fail-on", "blocker")
	want(cli.ExitOK, "migrate", d.name, "--dry-run")
	if row := d.fleetRow(); !row.CanStart || !strings.Contains(row.Remark(), "not checked: etcd volumes") {
		t.Errorf("the fleet's row can start: %t, with the remark %q", row.CanStart, row.Remark())
	}
	want(cli.ExitUsage, "migrate", d.name, "--yes")
	want(cli.ExitUsage, append(reconcile, "--yes")...)
	if code, out := d.run("iam", "operator-policy"); code != cli.ExitOK || !strings.Contains(out, "ec2:DescribeVolumes") {
		t.Errorf("the advised command exits with %d:\n%s", code, out)
	}

	d.deny(lackedBy4a151cb...)
	wantCodesOfEveryRelease()
}
