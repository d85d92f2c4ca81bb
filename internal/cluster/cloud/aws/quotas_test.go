package aws_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// readQuotas reads from an account with two workers, a control-plane node and some other instances. It denies the quotas that values lacks.
func readQuotas(t *testing.T, values map[string]int) (_ []cloud.VCPUQuota, lists int, _ error) {
	instance := func(id, kind, lifecycle, role string) string {
		return fmt.Sprintf(`<item><instanceId>%s</instanceId><instanceType>%s</instanceType><instanceLifecycle>%s</instanceLifecycle>
<cpuOptions><coreCount>2</coreCount><threadsPerCore>2</threadsPerCore></cpuOptions>
<tagSet><item><key>k8s.io/role/%s</key><value>1</value></item></tagSet></item>`, id, kind, lifecycle, role)
	}
	list := func(items string) answer {
		return answer{http.StatusOK, "<DescribeInstancesResponse><reservationSet><item><instancesSet>" + items + "</instancesSet></item></reservationSet></DescribeInstancesResponse>"}
	}
	own := instance("i-1", "m5.xlarge", "", "node") + instance("i-2", "g5.xlarge", "spot", "node") + instance("i-3", "x2gd.xlarge", "", "control-plane")
	others := instance("i-4", "im4gn.xlarge", "", "") + instance("i-5", "inf2.xlarge", "", "") + instance("i-6", "m5.xlarge", "spot", "")
	ec2 := &fakeAWS{answers: map[string][]answer{"DescribeInstances": {list(own), list(own + others)}}}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Amz-Target") == "" {
			ec2.ServeHTTP(w, r)
			return
		}

		var in struct{ QuotaCode string }
		json.NewDecoder(r.Body).Decode(&in)
		if values[in.QuotaCode] == 0 {
			http.Error(w, `{"__type":"AccessDeniedException"}`, http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, `{"Quota":{"Value":%d.0}}`, values[in.QuotaCode])
	}))
	defer server.Close()

	quotas, err := connect(t, server.URL).(cloud.QuotaReader).VCPUQuotas(t.Context())
	return quotas, ec2.times("DescribeInstances"), err
}

func TestTheWorkersQuotasCountAllInstancesOfTheAccount(t *testing.T) {
	got, _, err := readQuotas(t, map[string]int{"L-1216C47A": 384, "L-3819A6DF": 32})

	want := []cloud.VCPUQuota{
		{Name: "G and VT Spot Instances", Limit: 32, VCPUs: map[string]int{"i-2": 4}},
		{Name: "Standard On-Demand Instances", Limit: 384, VCPUs: map[string]int{"i-1": 4, "i-4": 4}},
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestADeniedQuotaSparesTheListOfTheAccountsInstances(t *testing.T) {
	if _, lists, err := readQuotas(t, nil); !errors.Is(err, cloud.ErrDenied) || lists != 1 {
		t.Errorf("%d lists, and the error %v", lists, err)
	}
}
