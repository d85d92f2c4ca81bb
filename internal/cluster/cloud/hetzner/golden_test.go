package hetzner_test

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/hetzner"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

func TestWhatKopsRendersIsRecognised(t *testing.T) {
	for _, name := range []string{"1.35/minimal_hetzner", "1.36/minimal_hetzner", "1.36/gossip-hetzner"} {
		t.Run(name, func(t *testing.T) {
			g := cloudtest.ReadGolden(t, name)
			o := g.Recognise(t, func(t testing.TB, url string) cloud.Provider {
				p, err := hetzner.New(hetzner.Config{Cluster: g.Spec.Name, Token: cloudtest.Secret, Endpoint: url, HTTP: cloudtest.FastRetries()})
				if err != nil {
					t.Fatal(err)
				}
				return p
			})
			if o.Network.Partial {
				t.Errorf("network rules are partial, and kOps's firewalls cover both roles: %+v", o.Network)
			}
		})
	}
}
