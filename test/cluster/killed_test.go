//go:build kops && full

package cluster

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// kills is how often a run is killed in each of the two updates of a plan from gossip to none.
const kills = 10

// A run that is killed in the middle of the real kOps's updates, again and again, ends like one that was not.
func TestMigrationThatIsKilled(t *testing.T) {
	fixture.UseRealKops(t)
	s := newMigration(t, "gossip-1.35")
	s.addInternetGateway()
	before, joined := instances(s.observe().Cloud), s.site.joined()
	s.do(0, "plan", "cluster", "--to", "none", "-o", "plan.yaml")
	points := rand.New(rand.NewPCG(1, 36))
	killed := make(map[string]int) // by step
	for range 2*kills + 12 {       // and a stop at each hold
		c := s.reconcile(nil)
		if s.killWithin(c, points.IntN(100), killed) {
			s.do(0, "reconcile", "unlock", "--force")
			continue
		}
		switch code := c.wait(); {
		case code == 0:
			total := 0
			for _, n := range killed {
				total += n
			}
			if total < 2*kills {
				t.Errorf("it was killed %d times (%v); want %d", total, killed, 2*kills)
			}
			s.wantWorkersReplacedOnce(before, joined)
			s.wantReplaced(before, cluster.RoleControlPlane)
			s.nothingGossips()
			if sent, failed, what := s.site.probed(); failed > 0 {
				t.Errorf("%d of %d probes of workers failed: %v", failed, sent, what)
			}
			s.belongsToKops()
			return
		case code == 3 && strings.Contains(c.output(), "muster reconcile approve"):
			s.do(0, "reconcile", "approve")
		case c.starved():
		default:
			t.Fatalf("muster exits %d", code)
		}
	}
	t.Fatal("it did not end")
}

// addInternetGateway gives the cluster the internet gateway that a real one has, and a sample lacks. Otherwise kOps would create it,
// and if it is killed before it has attached the gateway, all later updates fail with "Field cannot be changed: VPC".
func (s *realScene) addInternetGateway() {
	s.Helper()
	balancers, err := s.site.elb.DescribeLoadBalancers(s.Context(), nil)
	if err != nil {
		s.Fatal(err)
	}
	created, err := s.site.ec2.CreateInternetGateway(s.Context(), &ec2.CreateInternetGatewayInput{
		TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeInternetGateway, Tags: []types.Tag{
			{Key: new("Name"), Value: &s.name}, {Key: new("KubernetesCluster"), Value: &s.name},
			{Key: new("kubernetes.io/cluster/" + s.name), Value: new("owned")},
		}}},
	})
	if err != nil {
		s.Fatal(err)
	}
	attach := &ec2.AttachInternetGatewayInput{InternetGatewayId: created.InternetGateway.InternetGatewayId, VpcId: balancers.LoadBalancers[0].VpcId}
	if _, err := s.site.ec2.AttachInternetGateway(s.Context(), attach); err != nil {
		s.Fatal(err)
	}
}

var (
	atStep    = regexp.MustCompile(`(?m)^step +(\d+)/`)
	tasksDone = regexp.MustCompile(`Tasks: (\d+) done`)
)

// killWithin kills a run once kOps has done a share of its tasks, in percent of a hundred, unless the step has had its kills.
func (s *realScene) killWithin(c *command, tasks int, killed map[string]int) bool {
	s.Helper()
	for {
		select {
		case <-c.ended:
			return false
		case <-time.After(20 * time.Millisecond):
		}
		output := c.output()
		steps := atStep.FindAllStringSubmatchIndex(output, -1)
		if len(steps) == 0 {
			continue
		}
		last := steps[len(steps)-1]
		step := output[last[2]:last[3]]
		done := tasksDone.FindAllStringSubmatch(output[last[1]:], -1)
		if killed[step] >= kills || len(done) == 0 {
			continue
		}
		if n, err := strconv.Atoi(done[len(done)-1][1]); err != nil || n < tasks {
			continue
		}
		if err := c.cmd.Process.Kill(); err != nil {
			s.Fatal(err)
		}
		c.wait()
		killed[step]++
		return true
	}
}
