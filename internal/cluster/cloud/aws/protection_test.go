package aws_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func instanceIDs(n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprint("i-", i))
	}

	return ids
}

func TestTerminationProtectionIsReadDespiteThrottling(t *testing.T) {
	var calls, open atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if open.Add(1) > 4 {
			t.Error("more than 4 calls at once")
		}
		defer open.Add(-1)

		id := r.FormValue("InstanceId")
		isProtected := id == "i-7" && r.FormValue("Attribute") == "disableApiTermination"
		a := answer{http.StatusOK, fmt.Sprintf(
			"<DescribeInstanceAttributeResponse><disableApiTermination><value>%t</value></disableApiTermination></DescribeInstanceAttributeResponse>", isProtected)}
		switch {
		case calls.Add(1)%3 == 0:
			a = ec2Error(http.StatusServiceUnavailable, "RequestLimitExceeded", "too many")
		case id == "i-8":
			a = ec2Error(http.StatusBadRequest, "InvalidInstanceID.NotFound", "it is gone")
		}

		w.WriteHeader(a.status)
		fmt.Fprint(w, a.body)
	}))
	defer server.Close()

	protected, err := connect(t, server.URL).(cloud.ProtectionReader).TerminationProtection(t.Context(), instanceIDs(1000))
	if err != nil || len(protected) != 1000 {
		t.Fatalf("read %d instances: %v", len(protected), err)
	}
	for id, isProtected := range protected {
		if isProtected != (id == "i-7") {
			t.Errorf("%s is protected: %t", id, isProtected)
		}
	}
}

func TestADenialEndsTheReadsOfTerminationProtection(t *testing.T) {
	api := &fakeAWS{answers: map[string][]answer{"DescribeInstanceAttribute": {ec2Error(http.StatusForbidden, "UnauthorizedOperation", "no")}}}
	server := httptest.NewServer(api)
	defer server.Close()

	_, err := connect(t, server.URL).(cloud.ProtectionReader).TerminationProtection(t.Context(), instanceIDs(1000))
	if calls := api.times("DescribeInstanceAttribute"); !errors.Is(err, cloud.ErrDenied) || calls > 10 {
		t.Errorf("%d calls: %v", calls, err)
	}
}
