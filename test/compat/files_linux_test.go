package compat

import (
	"os"
	"slices"
	"testing"
)

var (
	allReleases  = []string{"4a151cb", "6817821"}
	since6817821 = allReleases[1:]
)

// checks are the tests of released files. Each gets a folder with only the files that it lists.
var checks = []struct {
	name     string
	releases []string
	files    []string
	run      func(*workdir)
}{
	{"commands and flags", since6817821, []string{"help.txt"}, checkCommandsAndFlags},
	{"plans", allReleases, []string{"cluster.yaml", "plan-*.yaml"}, checkPlans},
	{"changed manifest or flags", allReleases, []string{"cluster.yaml", "plan-none.yaml"}, checkRealDifferences},
	{"resuming a plan", allReleases, []string{"plan-none.yaml"}, checkResume},
	{"plans of a live cluster", since6817821, []string{"cluster.yaml", "aws/plan*"}, checkClusterPlans},
	{"wave file", since6817821, []string{"fleet/waves.yaml"}, checkWaveFile},
	{"run", allReleases, []string{"store", "status.txt", "report.json"}, checkRun},
	{"status of a run", since6817821, []string{"store", "status.json"}, checkStatusJSON},
	{"signed report", allReleases, []string{"report.html", "report.html.sig", "sign.pub"}, checkSignedReport},
	{"accepted findings", since6817821, []string{"cluster.yaml", "accept.yaml"}, checkAcceptedFindings},
	{"certificates", allReleases, []string{"init", "control-plane", "worker"}, checkCertificates},
	{"tokens", allReleases, []string{"control-plane/tokens.json", "init/nodes/cp-1/cluster.yaml"}, checkLabTokens},
	{"new control plane", allReleases, []string{"init/nodes"}, checkNewControlPlane},
	{"nodes of a lab", allReleases, []string{"control-plane", "worker"}, checkLabNodes},
	{"hosts records of a lab", allReleases, []string{"*/hosts.last"}, checkHostsRecords},
	{"hosts records", since6817821, []string{"nodes/*/state/hosts.last"}, checkHostsRecords},
	{"revocation", since6817821, []string{"nodes/control-plane/certificates.json", "nodes/*/state/node.crt"}, checkRevocation},
	{"running cluster", since6817821, []string{"nodes"}, checkRunningCluster},
}

func TestReleasedFiles(t *testing.T) {
	for _, check := range checks {
		for _, release := range check.releases {
			t.Run(release+"/"+check.name, func(t *testing.T) {
				t.Parallel()
				check.run(newWorkdir(t, release, check.files...))
			})
		}
	}
}

// The files that only the tests in aws_linux_test.go cover, since they need the emulated AWS.
var (
	awsOutputFiles = []string{
		"aws/exit-codes.txt", "aws/audit.json", "aws/audit.sarif", "aws/ready-for-1.37.json", "aws/describe.json", "aws/plan.json",
		"aws/plan-cluster.yaml", "aws/dry-run.json", "aws/iam-audit.json", "aws/fleet-audit.json", "aws/fleet-audit.csv",
	}
	fleetFiles = []string{"fleet/waves.yaml", "fleet/store/muster-fleets", "fleet/status.json", "fleet/status.txt"}
)

func TestEveryReleasedFileHasATest(t *testing.T) {
	folders, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		if !folder.IsDir() {
			continue
		}
		release := folder.Name()
		var patterns []string
		if slices.Contains(since6817821, release) {
			patterns = slices.Concat(awsOutputFiles, fleetFiles)
		}
		for _, check := range checks {
			if slices.Contains(check.releases, release) {
				patterns = append(patterns, check.files...)
			}
		}
		covered := releasedFiles(t, release, patterns...)
		for _, file := range releasedFiles(t, release, "*") {
			if !slices.Contains(covered, file) {
				t.Errorf("no test opens testdata/%s/%s; add it to checks", release, file)
			}
		}
	}
}
