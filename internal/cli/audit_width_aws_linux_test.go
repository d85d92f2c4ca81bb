//go:build kops

package cli_test

import (
	"testing"

	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestAWSAuditOutputFitsTerminals(t *testing.T) {
	names := fixture.Samples(t)
	url := awstest.Start(t)
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			cluster := awstest.LoadSample(t, url, name).Name
			checkAuditLayout(t, "audit", "cluster", cluster, "--state", "s3://kops-state", "--no-probes")
			checkAuditLayout(t, "describe", "cluster", cluster, "--state", "s3://kops-state")
			checkAuditLayout(t, "iam", "audit", "--name", cluster, "--state", "s3://kops-state")
		})
	}
}
