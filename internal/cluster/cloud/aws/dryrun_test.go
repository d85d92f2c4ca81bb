package aws_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// The codes are those that the EC2 API Reference gives for the parameter DryRun.
func TestOnlyADeniedDryRunShowsThatAPermissionIsMissing(t *testing.T) {
	allowed := ec2Error(http.StatusPreconditionFailed, "DryRunOperation", "-")
	denied := ec2Error(http.StatusForbidden, "UnauthorizedOperation", "-")

	for name, tt := range map[string]struct {
		create, modify answer
		want           string
		isUnknown      bool
	}{
		"both are allowed":    {create: allowed, modify: allowed},
		"no new version":      {create: denied, modify: allowed, want: "ec2:CreateLaunchTemplateVersion"},
		"neither is allowed":  {create: denied, modify: denied, want: "ec2:CreateLaunchTemplateVersion ec2:ModifyLaunchTemplate"},
		"an invalid request":  {create: ec2Error(http.StatusBadRequest, "MissingParameter", "-"), modify: allowed, isUnknown: true},
		"the session expired": {create: allowed, modify: ec2Error(http.StatusBadRequest, "RequestExpired", "-"), isUnknown: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeAWS{answers: map[string][]answer{"CreateLaunchTemplateVersion": {tt.create}, "ModifyLaunchTemplate": {tt.modify}}}
			server := httptest.NewServer(f)
			defer server.Close()
			awstest.Environ(t, server.URL)

			o, err := aws.NewOperator(t.Context(), aws.Config{Cluster: "lyra.k8s.local", Attempts: 2, Backoff: time.Millisecond})
			if err != nil {
				t.Fatal(err)
			}

			got, err := o.DeniedTemplateWrites(t.Context(), cloud.Template{ID: "lt-1", Version: "3", Image: "ami-1"})
			if strings.Join(got, " ") != tt.want || (err != nil) != tt.isUnknown {
				t.Errorf("got %q, %v; want %q, and an error: %t", got, err, tt.want, tt.isUnknown)
			}
			for _, request := range f.asked {
				if request.Get("DryRun") != "true" {
					t.Errorf("%v is no dry run", request)
				}
			}
		})
	}
}
