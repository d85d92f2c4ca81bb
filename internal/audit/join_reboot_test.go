package audit

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
)

const debian11 = "136693071363/debian-11-amd64-20250703-2162"

// image sets the workers' image.
func image(name string) change { return func(in *Input) { in.Spec.Groups[1].Image = name } }

// The cases are those that real nodes showed.
func TestARebootIsJudgedByWhatIsOnDisk(t *testing.T) {
	const custom = "ami-0123456789abcdef0"
	denied := both(hybrid, old, func(in *Input) { gossipRules(in) })
	logged := func(h cloudinit.Hosts) change {
		return func(in *Input) { in.Nodes = map[string]cloudinit.Evidence{workers: {Hosts: h, Source: "the log"}} }
	}
	hookInSpec := func(in *Input) { in.Spec.Groups[1].PreservesHosts = true }
	for _, tt := range []struct {
		name     string
		change   change
		reboots  []string // age and verdict
		findings []string // those about reboots
		wantText string   // in the first of them
	}{
		{"the file is kept", func(*Input) {}, nil, nil, ""},
		{"the file is rewritten", image(debian11), []string{"up-to-date does-not-join"}, []string{"MU506"}, "image " + debian11},
		{"protokube writes it again", both(gossiping, image(debian11)), nil, []string{"MU506"}, ""},
		{"muster-agent writes it again", both(image(debian11), func(in *Input) { in.Manifest.Agents = []string{workers} }), nil, nil, ""},
		{"a boothook preserves it", both(image(debian11), hookInSpec, func(in *Input) { nodes(in).Template.Boot.PreservesHosts = true }), nil, nil, ""},
		{"the boothook is in the spec only", both(image(debian11), hookInSpec), []string{"up-to-date does-not-join"}, []string{"MU503"}, "removes api.internal"},
		{"user-data asks for a rewrite", func(in *Input) {
			in.Spec.Groups[1].Hosts, nodes(in).Template.Boot.Hosts = cloudinit.Rewritten, cloudinit.Rewritten
		}, []string{"up-to-date does-not-join"}, []string{"MU506"}, "user-data"},
		{"a node's log shows a rewrite", both(image(custom), logged(cloudinit.Rewritten)), []string{"up-to-date does-not-join"}, []string{"MU506"}, "the log"},
		{"a copy of the file shows a rewrite", func(in *Input) {
			f := in.Hosts["i-2"]
			f.AtBoot = cloudinit.Rewritten
			in.Hosts["i-2"] = f
		}, []string{"up-to-date does-not-join"}, []string{"MU506"}, "/etc/hosts of i-2"},
		{"nodeup refuses a newer configuration", newer, []string{"outdated joins"}, nil, ""},
		{"kops-controller is down", both(newer, func(in *Input) {
			in.Cloud.LoadBalancers[0].Listeners[1].Targets[0].Health = cloud.TargetUnhealthy
		}), []string{"outdated joins"}, nil, ""},
		{"the API is down", both(newer, func(in *Input) {
			in.Cloud.LoadBalancers[0].Listeners[0].Targets[0].Health = cloud.TargetUnhealthy
		}), []string{"outdated does-not-join"}, []string{"MU503"}, LinkAPI},
		{"an unknown image", both(newer, image(custom)), []string{"outdated unknown"}, []string{"MU504"}, "is not recognized"},
		{"an unknown image whose log was read", both(newer, image(custom), logged(cloudinit.Kept)), []string{"outdated joins"}, nil, ""},
		{"protokube is denied, the file is kept", denied, []string{"outdated joins"}, []string{"MU503"}, "would no longer be updated"},
		{"protokube is denied, the file is rewritten", both(denied, image(debian11)),
			[]string{"outdated does-not-join", "up-to-date does-not-join"}, []string{"MU503", "MU506"}, "removes api.internal from /etc/hosts"},
		{"only nodeup is denied", both(gossiping, old, func(in *Input) {
			in.Cloud.Roles[1].Policies[workersRole] = strings.Replace(gossipPolicy, `"kms:GenerateRandom",`, "", 1)
		}), []string{"outdated joins"}, nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			in := healthy()
			tt.change(&in)
			r := Run(in, nil)
			var reboots, findings []string
			for _, b := range groupNamed(t, r, workers).Reboots {
				reboots = append(reboots, b.Age()+" "+string(b.Joinable))
			}
			for _, f := range r.Findings {
				if !slices.Contains([]string{"MU503", "MU504", "MU506"}, f.ID) {
					continue
				}
				if findings = append(findings, f.ID); len(findings) == 1 && !strings.Contains(f.Observed, tt.wantText) {
					t.Errorf("%s says %q; want %q in it", f.ID, f.Observed, tt.wantText)
				}
			}
			if diff := cmp.Diff([][]string{tt.reboots, tt.findings}, [][]string{reboots, findings}); diff != "" {
				t.Errorf("reboots and findings (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAControlPlaneNodeLosesItsHostsBlockOnceNodeupRefusesItsConfiguration(t *testing.T) {
	in := healthy()
	in.Spec.Groups[0].Image = debian11
	if got := groupNamed(t, Run(in, nil), masters).Reboots; len(got) > 0 {
		t.Errorf("while nodeup runs to its end: %+v", got)
	}
	in.Store.NodeConfigs[masters] = NodeConfig{Hash: "newer"}
	if got := groupNamed(t, Run(in, nil), masters).Reboots; len(got) != 1 || got[0].BrokenLink != LinkHostsFile {
		t.Errorf("after an update: %+v; want the link %s broken", got, LinkHostsFile)
	}
}

func TestAnUnrecognizedImageIsListedAsUnknown(t *testing.T) {
	in := healthy()
	image("golden-2026")(&in)
	if r := Run(in, nil); len(r.Unknown) != 1 || !strings.Contains(r.Unknown[0], "rewrites /etc/hosts in "+workers) {
		t.Errorf("unknown: %q", r.Unknown)
	}
}

func TestAPlainUpdateIsNotReadyWhereCloudInitRewritesTheHostsFile(t *testing.T) {
	in := healthy()
	both(gossiping, image(debian11))(&in)
	blockers := ReadyFor(in, Run(in, nil), kops.Release136).Blockers
	if !slices.ContainsFunc(blockers, func(s string) bool { return strings.Contains(s, "MU506") }) {
		t.Errorf("blockers: %q; want MU506", blockers)
	}
}
