package job

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// fleetOf returns a fleet whose plans, like real ones, have digests that do not compress.
func fleetOf(clusters int) wave.File {
	var members []wave.Cluster
	for i := range clusters {
		m := wave.Cluster{Name: fmt.Sprintf("c%d.k8s.local", i)}
		for range 1000 {
			m.Plan.Observed = append(m.Plan.Observed, plan.Fact{Digest: rand.Text() + rand.Text() + rand.Text()})
		}
		members = append(members, m)
	}
	return wave.File{Waves: []wave.Wave{{Clusters: members}}}
}

func TestAFleetThatDoesNotFitAJobIsRefusedWithASizeThatDoes(t *testing.T) {
	_, err := New(fleetOf(24), Config{})
	advice := regexp.MustCompile(`fewer than (\d+) such clusters`).FindStringSubmatch(fmt.Sprint(err))
	if advice == nil {
		t.Fatalf("got %v; want a refusal with the number of clusters that fit", err)
	}
	limit, _ := strconv.Atoi(advice[1])
	if _, err := New(fleetOf(limit-1), Config{}); err != nil || limit < 12 {
		t.Errorf("advised fewer than %d clusters, which gave %v; want more than half of the fleet, and no error", limit, err)
	}
}
