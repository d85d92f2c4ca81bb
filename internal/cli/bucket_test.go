package cli_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
)

func TestEveryCommandSaysThatThereIsNoBucket(t *testing.T) {
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound) // Amazon S3 API Reference, "Error responses"
		io.WriteString(w, "<Error><Code>NoSuchBucket</Code><Message>The specified bucket does not exist</Message></Error>")
	}))
	defer s3.Close()
	for name, value := range map[string]string{
		"S3_ENDPOINT": s3.URL, "S3_REGION": "us-east-1", "S3_ACCESS_KEY_ID": "test", "S3_SECRET_ACCESS_KEY": "test", "AWS_EC2_METADATA_DISABLED": "true",
		"KOPS_STATE_STORE": "s3://kops-stat", "KOPS_CLUSTER_NAME": "atlas.k8s.local",
	} {
		t.Setenv(name, value)
	}
	for _, line := range []string{
		"audit cluster", "describe cluster", "plan cluster", "get clusters", "get ig", "export cluster", "validate cluster",
		"edit cluster --set spec.kubernetesVersion=1.34.3 -y", "create cluster --cloud aws --zones us-east-1a --kubernetes-version 1.34.2 -y",
		"reconcile cluster", "status", "approve", "rollback", "report cluster", "journal", "fleet audit",
	} {
		var out bytes.Buffer
		code := cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: &out, Err: &out}, strings.Fields(line))
		if code != cli.ExitUsage || !strings.Contains(out.String(), `there is no bucket "kops-stat"`) || strings.Count(out.String(), "\n") != 1 {
			t.Errorf("muster %s exits %d: %s", line, code, &out)
		}
	}
}
