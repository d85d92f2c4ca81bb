//go:build bench && full

package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

const (
	// awsLatency is added to each call to the emulated AWS, from Muster and from kOps.
	awsLatency = 100 * time.Millisecond
	// dryRunRounds is how often each binary runs. The median counts.
	dryRunRounds = 3
	// dryRunPeer is the release with which the dry run is compared. It made one preview after the other.
	dryRunPeer = "muster-1bef375"
)

// TestBenchDryRun measures muster migrate --dry-run with the real kOps.
func TestBenchDryRun(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	aws := s.startDistantAWS()
	s.createByKops(nil, "--node-count=2")
	s.stopNodes() // they would compete for the emulator

	aws.isDistant.Store(true)
	s.compareDryRuns(aws, dryRunPeer, "untouched", 0)

	s.call("autoscaling UpdateAutoScalingGroup AutoScalingGroupName=" + workerGroup + ".prod.k8s.local MaxSize=9")
	const rule = "GroupId={security-group/api-elb.prod.k8s.local} IpProtocol=tcp FromPort=443 ToPort=443 CidrIp="
	s.call("ec2 RevokeSecurityGroupIngress " + rule + "0.0.0.0/0")
	s.call("ec2 AuthorizeSecurityGroupIngress " + rule + "198.51.100.0/24")
	s.compareDryRuns(aws, dryRunPeer, "two_edits", 4)
}

// compareDryRuns runs both binaries in turns, and prints their times. Each has to exit with code.
func (s *setup) compareDryRuns(aws *distantAWS, peer, name string, code int) {
	times := map[string][]float64{}
	for range dryRunRounds {
		for _, binary := range []string{peer, "muster"} {
			aws.calls.Store(0)
			took := s.timeDryRun(binary, code)
			times[binary] = append(times[binary], took.Seconds())
			s.Logf("%s, %s: %v and %d calls to AWS", name, binary, took, aws.calls.Load())
		}
	}

	median := func(binary string) float64 { return slices.Sorted(slices.Values(times[binary]))[dryRunRounds/2] }
	fmt.Printf("bench dry_run_%s %.1f s\n", name, median("muster"))
	fmt.Printf("bench dry_run_%s_peer %.1f s\n", name, median(peer))
	fmt.Printf("bench dry_run_%s_ratio %.2f ratio\n", name, median("muster")/median(peer))
}

func (s *setup) timeDryRun(binary string, code int) time.Duration {
	args := []string{"migrate", s.name, "--dry-run", "--kops-before", os.Getenv("KOPS_BEFORE")}
	cmd := exec.CommandContext(s.Context(), filepath.Join(os.Getenv("MUSTER_BIN"), binary), args...)

	began := time.Now()
	out, err := cmd.CombinedOutput()
	took := time.Since(began)

	hasTriedFixes := strings.Contains(string(out), "edit cluster") && strings.Contains(string(out), "edit instancegroup")
	if cmd.ProcessState.ExitCode() != code || hasTriedFixes != (code != 0) {
		s.Fatalf("%s ends with %v, want the exit code %d, and a fix for each edit\n%s", binary, err, code, out)
	}
	if strings.Contains(string(out), audit.GapNextPods) || strings.Contains(string(out), "APPLICATIONS") {
		s.Fatalf("%s has not tried all workloads, or names a healthy one\n%s", binary, out)
	}
	return took
}

// A distantAWS is a proxy in front of the emulator, which adds [awsLatency] once isDistant is set.
type distantAWS struct {
	isDistant atomic.Bool
	calls     atomic.Int64
}

// startDistantAWS points Muster and kOps at a proxy. kOps copies its address into the cluster, so it comes before that.
func (s *setup) startDistantAWS() *distantAWS {
	emulator, err := url.Parse(s.aws)
	if err != nil {
		s.Fatal(err)
	}

	aws, proxy := new(distantAWS), httputil.NewSingleHostReverseProxy(emulator)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if aws.isDistant.Load() {
			aws.calls.Add(1)
			time.Sleep(awsLatency)
		}
		proxy.ServeHTTP(w, r)
	}))
	s.Cleanup(server.Close)

	awstest.Environ(s, server.URL)
	return aws
}
