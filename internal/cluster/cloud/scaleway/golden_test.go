package scaleway_test

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/scaleway"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

func TestWhatKopsRendersIsRecognised(t *testing.T) {
	for _, name := range []string{"1.35/minimal_scaleway", "1.36/minimal_scaleway"} {
		t.Run(name, func(t *testing.T) {
			g := cloudtest.ReadGolden(t, name)
			g.Recognise(t, func(t testing.TB, url string) cloud.Provider {
				c := config(url)
				c.Cluster = g.Spec.Name
				p, err := scaleway.New(c)
				if err != nil {
					t.Fatal(err)
				}
				return p
			})
		})
	}
}
