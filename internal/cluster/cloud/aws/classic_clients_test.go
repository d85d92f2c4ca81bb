package aws_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// The emulator does not speak CloudWatch's protocol, Smithy RPC v2 CBOR. The answer is as in the API Reference, "GetMetricStatistics".
func TestNewAndOpenConnectionsToAClassicLoadBalancerAreCounted(t *testing.T) {
	cloudWatch := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, err := io.ReadAll(r.Body)
		for _, want := range []string{"AWS/ELB", "LoadBalancerName", "api-lyra", "Sum", "Maximum"} {
			if err != nil || !strings.Contains(string(request), want) {
				t.Errorf("the request lacks %s: %q, %v", want, request, err)
			}
		}
		w.Header().Set("Smithy-Protocol", "rpc-v2-cbor")
		points := []map[string]float64{{"Sum": 7}, {"Sum": 5}}
		if !strings.Contains(string(request), "RequestCount") {
			points = []map[string]float64{{"Maximum": 3}, {"Maximum": 2}}
		}
		_ = cbor.NewEncoder(w).Encode(map[string]any{"Datapoints": points})
	}))
	defer cloudWatch.Close()
	for name, value := range awstest.Variables(cloudWatch.URL, t.TempDir()) {
		t.Setenv(name, value)
	}
	o, err := aws.NewOperator(t.Context(), aws.Config{Cluster: "lyra.k8s.local"})
	if err != nil {
		t.Fatal(err)
	}
	if n, err := o.ClassicConnections(t.Context(), "api-lyra", time.Now().Add(-time.Hour)); err != nil || n.Made != 12 || n.Open != 3 {
		t.Errorf("%+v, %v; want 12 new connections and 3 open ones", n, err)
	}
}
