package open_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/kops"
)

func TestRegionComesFromTheZones(t *testing.T) {
	for zone, want := range map[string]string{
		"us-east-1a": "us-east-1", "eu-central-1b": "eu-central-1", "us-gov-west-1a": "us-gov-west-1", "us-west-2-lax-1a": "us-west-2",
		"cn-northwest-1a": "cn-northwest-1", "us-isob-east-1a": "us-isob-east-1", "eusc-de-east-1a": "eusc-de-east-1",
		"ap-southeast-10c": "ap-southeast-10", "": "", "fsn1": "",
	} {
		if got := (&cluster.Cluster{Cloud: cluster.AWS, Subnets: []cluster.Subnet{{}, {Zone: zone}}}).AWSRegion(); got != want {
			t.Errorf("zone %q is in region %q, want %q", zone, got, want)
		}
	}
}

func TestEveryKopsCloudHasAProviderOrReportsThatItHasNone(t *testing.T) {
	missing := []cluster.Cloud{cluster.Linode}
	for _, c := range []cluster.Cloud{
		cluster.AWS, cluster.Azure, cluster.DigitalOcean, cluster.GCE, cluster.Hetzner, cluster.Linode, cluster.Metal, cluster.OpenStack, cluster.Scaleway,
	} {
		t.Run(string(c), func(t *testing.T) {
			env := map[string]string{"GOOGLE_APPLICATION_CREDENTIALS": "/nowhere"}
			p, err := open.Provider(t.Context(), &cluster.Cluster{Name: "lyra.k8s.local", Cloud: c}, open.Config{Getenv: func(k string) string { return env[k] }})
			if (p == nil) == (err == nil) {
				t.Fatalf("provider %v, error %v", p, err)
			}
			if err == nil {
				return
			}
			if !errors.Is(err, cloud.ErrUsage) && !errors.Is(err, cloud.ErrDenied) || strings.Contains(err.Error(), "\n") {
				t.Errorf("error %q is neither usage nor denied, or has more than one line", err)
			}
			for _, m := range missing {
				if none := strings.Contains(err.Error(), "cannot observe cloud"); none != (c == m) {
					t.Errorf("error %q", err)
				}
			}
		})
	}
}

// The table of what works where agrees with what the code goes by.
func TestTheDocumentationListsWhatWorksOnEachCloud(t *testing.T) {
	data, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "docs", "guides", "clouds.md"))
	if err != nil {
		t.Fatal(err)
	}
	first, _, _ := strings.Cut(string(data), "\n\nWhere reconcile")
	rows := map[cluster.Cloud][]string{}
	for line := range strings.Lines(first) {
		if cells := strings.Split(line, " | "); len(cells) == 7 && cells[0] != "| cloud" {
			rows[cluster.Cloud(strings.TrimPrefix(cells[0], "| "))] = cells
		}
	}
	for _, c := range []cluster.Cloud{
		cluster.AWS, cluster.Azure, cluster.DigitalOcean, cluster.GCE, cluster.Hetzner, cluster.Metal, cluster.OpenStack, cluster.Scaleway,
	} {
		row, on := rows[c], kops.On(c)
		if row == nil {
			t.Errorf("%s is not in the table", c)
			continue
		}
		for column, works := range map[int]bool{
			1: open.OnNode(c) != nil,
			5: on.HasTemplates || on.UpdatesAfterDelete,
			6: on.TerraformResource != "" && on.Applied != kops.MayLoseVolumes,
		} {
			if documented := !strings.HasPrefix(row[column], "no"); documented != works {
				t.Errorf("%s: the table says %q, and it works: %v", c, row[column], works)
			}
		}
		if byHand := on.Applied == kops.Replaced; byHand != strings.HasPrefix(row[6], "by hand") {
			t.Errorf("%s with Terraform: the table says %q", c, row[6])
		}
		if direct := strings.Contains(row[4], "spec.api.loadBalancer"); direct != on.DirectConfigServer {
			t.Errorf("%s: the table says of plans %q", c, row[4])
		}
	}
}

func TestTheSpecsPlaceCountsBeforeTheEnvironment(t *testing.T) {
	env := map[string]string{"SCW_ACCESS_KEY": "SCWHUSHHUSHHUSHHUSHH", "SCW_SECRET_KEY": "68757368-6875-4068-8573-687573686875"}
	for c, place := range map[cluster.Cloud]cluster.Cluster{
		cluster.Azure:    {Place: cluster.Place{Subscription: "11111111-2222-4333-8444-555555555555"}},
		cluster.Scaleway: {Subnets: []cluster.Subnet{{Zone: "fr-par-1"}}},
	} {
		place.Name, place.Cloud = "lyra.k8s.local", c
		if c == cluster.Scaleway {
			env["SCW_DEFAULT_REGION"] = "nowhere" // refused unless the spec's counts
		}
		if _, err := open.Provider(t.Context(), &place, open.Config{Getenv: func(k string) string { return env[k] }}); err != nil {
			t.Errorf("%s: %v", c, err)
		}
	}
}
