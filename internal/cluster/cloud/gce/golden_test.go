package gce_test

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/gce"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

func TestWhatKopsRendersIsRecognised(t *testing.T) {
	for _, name := range []string{"1.35/minimal_gce_dns-none", "1.36/minimal_gce_dns-none", "1.36/gossip-gce"} {
		t.Run(name, func(t *testing.T) {
			g := cloudtest.ReadGolden(t, name)
			g.Recognise(t, func(t testing.TB, url string) cloud.Provider {
				c := config(url)
				c.Cluster, c.Project = g.Spec.Name, cloudtest.GoldenProject
				p, err := gce.New(c)
				if err != nil {
					t.Fatal(err)
				}
				return p
			})
		})
	}
}
