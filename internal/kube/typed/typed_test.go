package typed_test

import (
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestAllAPIGroupsShareOneRateOfRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, err := typed.New(&rest.Config{Host: "http://api.example.net", Transport: kubetest.New(), ContentType: "application/json"})
		if err != nil {
			t.Fatal(err)
		}

		requests := 0
		for began := time.Now(); time.Since(began) < 10*time.Second; requests += 2 {
			_, _ = client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
			_, _ = client.PolicyV1().PodDisruptionBudgets("shop").List(t.Context(), metav1.ListOptions{})
		}

		if requests < 400 || requests > 425 {
			t.Errorf("the client has made %d requests in 10 s, want 35 a second after a burst of 70", requests)
		}
	})
}
