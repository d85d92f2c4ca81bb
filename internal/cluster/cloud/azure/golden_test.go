package azure_test

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/azure"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

func TestWhatKopsRendersIsRecognised(t *testing.T) {
	for _, name := range []string{"1.36/gossip-azure", "1.36/minimal_azure"} {
		t.Run(name, func(t *testing.T) {
			g := cloudtest.ReadGolden(t, name)
			g.Recognise(t, func(t testing.TB, url string) cloud.Provider {
				p, err := azure.New(azure.Config{
					Cluster: g.Spec.Name, Subscription: cloudtest.GoldenProject, Credential: token{}, Endpoint: url, HTTP: cloudtest.FastRetries(),
				})
				if err != nil {
					t.Fatal(err)
				}
				return p
			})
		})
	}
}
