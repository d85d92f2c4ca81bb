package cloud_test

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestAnInstancePassesTheStrictCheckOnlyBehindEveryListenerOfTheAPI(t *testing.T) {
	const strict = "HTTPS /muster-handover"
	listener := func(port, targetPort int, check string, b cloud.TargetHealth) cloud.Listener {
		return cloud.Listener{Port: port, Check: check, Targets: []cloud.Target{
			{ID: "a", Port: targetPort, Health: cloud.TargetHealthy}, {ID: "b", Port: targetPort, Health: b},
		}}
	}
	api := listener(443, 443, strict, cloud.TargetHealthy)

	// With a certificate of ACM, kOps gives the API a second listener on port 8443.
	for name, c := range map[string]struct {
		listeners []cloud.Listener
		want      []string
	}{
		"kOps's check":                     {[]cloud.Listener{listener(443, 443, "TCP", cloud.TargetHealthy)}, nil},
		"beside an unhealthy controller":   {[]cloud.Listener{api, listener(3988, 3988, "HTTPS /healthz", cloud.TargetUnhealthy)}, []string{"a", "b"}},
		"a second listener that is strict": {[]cloud.Listener{api, listener(8443, 443, strict, cloud.TargetInitial)}, []string{"a"}},
		"a second listener that is not":    {[]cloud.Listener{api, listener(8443, 443, "TCP", cloud.TargetHealthy)}, nil},
	} {
		o := cloud.Observation{LoadBalancers: []cloud.LoadBalancer{{Class: "network", Listeners: c.listeners}}}

		if got := o.PassingStrictCheck(); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v pass; want %v", name, got, c.want)
		}
	}
}
