package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
)

// An operator types what a plan via Terraform says: the real kOps generates, muster completes that, it is applied to the
// emulated AWS, and workers join by it. A kOps that finds the addresses by itself, without Terraform, renders the same for
// every node, byte for byte.
func TestCrossingViaTerraform(t *testing.T) {
	s := newCrossing(t, "gossip-1.35")
	dir := filepath.Join(s.dir, "out", "terraform")
	s.measure("terraform", cluster.Hybrid, func() {
		s.do(0, "plan", "cluster", "--to", "hybrid", "--via", "terraform", "-o", "plan.json")
		p := newPipeline(s.scene, "plan.json")
		p.kops, p.dir = os.Getenv("KOPS"), dir
		p.follow(s.acting("cluster", "--plan", "plan.json"))
	})

	s.kops("update", "cluster", "--create-kube-config=false", "--yes")
	for _, g := range s.observe().Cloud.Groups {
		name := g.Name + "." + s.name
		if g.Role == cluster.RoleControlPlane {
			name = g.Name + ".masters." + s.name
		}
		data, err := os.ReadFile(filepath.Join(dir, "data", "aws_launch_template_"+name+"_user_data"))
		if err != nil {
			s.Fatal(err)
		}
		if bootconfig.Hash(data) != g.Template.Hash {
			s.Errorf("kOps renders other user-data for %s where it finds the addresses; Terraform's is\n%s", g.Name, data)
		}
	}
}

var groupsToAttach = regexp.MustCompile(`^for each GROUP of (.+), with the ARN of the target group (\S+)\.\.\. that this made: aws autoscaling attach-load-balancer-target-groups `)

// typed types the commands of a step, if they are all of kinds that generated Terraform is for.
func (p *pipeline) typed(id string) bool {
	p.s.Helper()
	var all []func()
	for _, line := range p.how[id] {
		line, _, _ = strings.Cut(line, "   (") // an explanation
		line = strings.ReplaceAll(line, "DIR", p.dir)
		words := strings.Fields(line)
		attach := groupsToAttach.FindStringSubmatch(line)
		switch {
		case strings.HasPrefix(line, "kops update cluster "):
			all = append(all, func() { p.s.kops(words[1:]...) })
		case strings.HasPrefix(line, "muster patch terraform "):
			all = append(all, func() { p.s.do(0, words[1:]...) })
		case strings.HasPrefix(line, "terraform apply -target="):
			all = append(all, func() {
				tf := newTerraform(p.s, p.dir)
				for _, w := range words[2:] {
					tf.apply(strings.TrimPrefix(w, "-target="))
				}
			})
		case attach != nil:
			all = append(all, func() { p.attach(strings.Fields(attach[1]), attach[2]) })
		default:
			return false
		}
	}
	for _, do := range all {
		do()
	}
	return len(all) > 0
}

// attach attaches groups to the target group whose name begins so.
func (p *pipeline) attach(groups []string, prefix string) {
	p.s.Helper()
	tf := newTerraform(p.s, p.dir)
	for address := range tf.resources {
		name, ok := strings.CutPrefix(address, "aws_lb_target_group.")
		if !ok || !strings.HasPrefix(name, prefix) {
			continue
		}
		for _, g := range groups {
			if err := tf.attach(g, tf.attribute(address, "name")); err != nil {
				p.s.Fatal(err)
			}
		}
		return
	}
	p.s.Fatalf("kubernetes.tf has no target group %s...", prefix)
}

// follow runs muster until the plan is done, and does what it asks for.
func (p *pipeline) follow(run []string) {
	p.s.Helper()
	confirmed := regexp.MustCompile(`go on with: .* --confirmed (\S+)`)
	for range 20 {
		c := p.s.muster(nil, run...)
		p.applyRequested(c)
		code, output := c.wait(), c.output()
		m := confirmed.FindStringSubmatch(output)
		switch {
		case code == 0:
			return
		case code == 3 && m != nil:
			p.apply(m[1])
			run = append(slices.Clone(run), "--confirmed", m[1])
		case code == 3 && strings.Contains(output, "muster reconcile approve"):
			p.s.do(0, "reconcile", "approve")
		case c.starved():
		default:
			p.s.Fatalf("muster exits %d; want 0, or 3 at a hold and where a word of the operator's is wanted", code)
		}
	}
	p.s.Fatal("it stopped more often than a plan has steps")
}
