package audit

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

const (
	focalAMI = "ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20250624"
	nobleAMI = "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260714"
)

// imageSetup is a gossip cluster whose workers' launch template and instances have the AMI ami-1.
type imageSetup struct {
	image      string       // spec.image of the workers
	ami        *cloud.Image // what EC2 says of ami-1; nil if it was not asked
	osImage    string       // what the workers' Nodes report
	kops       string       // default 1.35.2
	kubernetes string       // default 1.34.2
	spec       string       // of the cluster, as a YAML flow mapping's content
}

func (s imageSetup) input(t *testing.T) Input {
	t.Helper()
	in := healthy()
	gossiping(&in)
	in.Version, in.Spec.KubernetesVersion = cmp.Or(s.kops, "1.35.2"), cmp.Or(s.kubernetes, "1.34.2")
	in.Spec.Groups[0].Image, in.Spec.Groups[1].Image = "ubuntu/"+nobleAMI, s.image
	g := &in.Cloud.Groups[1]
	g.Template.Image, g.Instances[0].Image = "ami-1", "ami-1"
	in.Inspection.OSImages = map[string]string{g.Instances[0].ID: s.osImage}
	if s.ami != nil {
		in.Inspection.Images = map[string]cloud.Image{"ami-1": *s.ami}
	}
	var err error
	if in.Manifest.Spec, err = cluster.ParseKopsSpec([]byte("kind: Cluster\nspec: {" + s.spec + "}\n")); err != nil {
		t.Fatal(err)
	}
	return in
}

func imageReport(in Input) Report {
	r := in.newReport()
	r.runChecks(in, nil, []func(Input, *Report){checkImages})
	return r
}

func TestAnImageThatKopsCannotBootBlocks(t *testing.T) {
	const focalNode, nobleNode = "Ubuntu 20.04.6 LTS", "Ubuntu 24.04.2 LTS"
	focal, golden := &cloud.Image{Name: focalAMI}, &cloud.Image{Name: "golden-2026"}
	gone := &cloud.Image{Unusable: "does not exist"}
	for _, tc := range []struct {
		name       string
		setup      imageSetup
		blocks     Stage
		text       string // in the finding and its advice, or else in what is not checked
		notChecked bool
	}{
		{name: "by spec.image", setup: imageSetup{image: "099720109477/" + focalAMI}, blocks: ToHybrid, text: "kOps 1.36 cannot boot Ubuntu 20.04"},
		{name: "by the AMI's name", setup: imageSetup{image: "ami-1", ami: focal}, blocks: ToHybrid, text: "ami-1 is named"},
		{name: "by the AMI's description", setup: imageSetup{image: "ami-1", ami: &cloud.Image{Name: "base", Description: "Amazon Linux 2 AMI 2.0.20230418.0"}}, blocks: ToHybrid, text: "Amazon Linux 2"},
		{name: "by a Node", setup: imageSetup{image: "ami-1", osImage: focalNode}, blocks: ToHybrid, text: focalNode},
		{name: "by the AMI behind an SSM parameter", setup: imageSetup{image: "ssm:/acme/node", ami: focal}, blocks: ToHybrid, text: "Ubuntu 20.04"},
		{name: "a Node outranks a bad name", setup: imageSetup{image: "acme/" + focalAMI, ami: focal, osImage: nobleNode}},
		{name: "a Node outranks a good name", setup: imageSetup{image: "ami-1", ami: &cloud.Image{Name: nobleAMI}, osImage: focalNode}, blocks: ToHybrid, text: focalNode},
		{name: "Nodes of the previous image do not count", setup: imageSetup{image: "ubuntu/" + nobleAMI, ami: focal, osImage: focalNode}},
		{name: "nor do they vouch for the next", setup: imageSetup{image: "acme/golden-2027", ami: golden, osImage: nobleNode}, notChecked: true, text: "acme/golden-2027"},
		{name: "nothing tells", setup: imageSetup{image: "ami-1", ami: golden}, notChecked: true, text: "--kubeconfig"},
		{name: "DescribeImages is denied", setup: imageSetup{image: "ami-1"}, notChecked: true, text: "the name of ami-1 was not read"},
		{name: "a name that running instances contradict", setup: imageSetup{image: "ami-1", ami: &cloud.Image{Name: "ubuntu-trusty-14.04"}}, notChecked: true, text: "Ubuntu 14.04"},
		{name: "a system that kOps never had", setup: imageSetup{image: "ubuntu/ubuntu-plucky-25.04"}, blocks: ToHybrid, text: "Ubuntu 25.04"},
		{name: "an old default, which a migration keeps", setup: imageSetup{ami: focal, osImage: focalNode}, blocks: ToHybrid, text: focalNode},
		{name: "the default of Kubernetes 1.26", setup: imageSetup{kops: "1.26.6", kubernetes: "1.26.15"}, blocks: ToHybrid, text: "upgrade path"},
		{name: "the default of a custom channel", setup: imageSetup{spec: "channel: s3://acme/channel"}, notChecked: true, text: "the default image"},
		{name: "deregistered", setup: imageSetup{image: "ami-1", ami: gone, osImage: nobleNode}, blocks: ToHybrid, text: "spec.image ami-1 does not exist"},
		{name: "deregistered behind an SSM parameter", setup: imageSetup{image: "ssm:/acme/node", ami: gone}, blocks: ToHybrid, text: "update the launch template"},
		{name: "deprecated and named", setup: imageSetup{image: "ubuntu/" + nobleAMI, ami: &cloud.Image{Name: nobleAMI, Unlisted: true}}, blocks: ToHybrid, text: "--set spec.image=ami-1"},
		{name: "deprecated and pinned by ID", setup: imageSetup{image: "ami-1", ami: &cloud.Image{Name: nobleAMI, Unlisted: true}}},
		{name: "ARM stays ARM", setup: imageSetup{image: "ami-1", ami: &cloud.Image{Name: "amzn2-ami-hvm", ARM: true}}, blocks: ToHybrid, text: "/current/arm64/"},
		{name: "containerd 2 comes with 1.36", setup: imageSetup{image: "debian/debian-11-amd64", kops: "1.33.2", kubernetes: "1.33.4"}, blocks: ToHybrid, text: "kOps 1.36 installs containerd"},
		{name: "containerd 2 comes with 1.37", setup: imageSetup{image: "redhat/RHEL-8.10.0", spec: "containerd: {version: 1.7.28}"}, blocks: ToKops137, text: "kOps 1.37 installs containerd"},
		{name: "containerd 2 is there already", setup: imageSetup{image: "debian/debian-11-amd64"}, notChecked: true, text: "glibc"},
		{name: "containerd is the image's own", setup: imageSetup{image: "debian/debian-11-amd64", spec: "containerd: {skipInstall: true}"}},
		{name: "cgroup v1", setup: imageSetup{image: "rocky/Rocky-8-EC2", kubernetes: "1.35.1", spec: "containerd: {skipInstall: true}"}, notChecked: true, text: "cgroup v1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := imageReport(tc.setup.input(t))
			text, blocks := strings.Join(r.NotChecked, "\n"), Stage("")
			for _, f := range r.Findings {
				text, blocks = f.Observed+"\n"+f.Next, f.Blocks
			}
			if blocks != tc.blocks || len(r.NotChecked) > 0 != tc.notChecked || !strings.Contains(text, tc.text) {
				t.Errorf("blocks %q, not checked %v: %s\nwant blocks %q, not checked %v, with %q", blocks, r.NotChecked, text, tc.blocks, tc.notChecked, tc.text)
			}
		})
	}
}

func TestADeprecatedNameIsReportedBesideTheSystemAndPinnedBeforeThePath(t *testing.T) {
	in := imageSetup{image: "ubuntu/" + focalAMI, ami: &cloud.Image{Name: focalAMI, Unlisted: true}, kops: "1.27.1", kubernetes: "1.27.3"}.input(t)
	var observed []string
	for _, f := range imageReport(in).Findings {
		observed = append(observed, f.Observed)
	}
	if text := strings.Join(observed, "\n"); !strings.Contains(text, "is deprecated") || !strings.Contains(text, "cannot boot") {
		t.Errorf("got %q, want both findings", observed)
	}

	var commands []string
	for _, first := range Run(in, nil).UpgradePath.Stages[0].First {
		commands = append(commands, first.Commands...)
	}
	if !strings.Contains(strings.Join(commands, "\n"), "--set spec.image=ami-1") {
		t.Errorf("got %q before the first stage, want the AMI's ID", commands)
	}
}

func TestImagesAreCheckedForEveryRoleThatRunsNodeup(t *testing.T) {
	in := imageSetup{}.input(t)
	in.Spec.Groups = nil
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleAPIServer, cluster.RoleNode, cluster.RoleBastion} {
		in.Spec.Groups = append(in.Spec.Groups, cluster.Group{Name: string(role), Role: role, Image: "ubuntu/" + focalAMI})
	}
	var got []string
	for _, f := range CheckUpgrade(in, cluster.None).Blockers {
		if f.ID == "MU707" {
			got = append(got, f.Subject)
		}
	}
	if want := []string{"APIServer", "ControlPlane", "Node"}; !slices.Equal(got, want) {
		t.Errorf("blockers for %v, want %v", got, want)
	}
}

func TestReadyForAsksOnlyWhatItsReleaseCannotBoot(t *testing.T) {
	for image, want := range map[string][2]bool{
		"ubuntu/" + nobleAMI: {true, true}, "ubuntu/" + focalAMI: {false, false}, "debian/debian-11-amd64": {true, false},
	} {
		in := healthy()
		in.Spec.KubernetesVersion, in.Spec.Groups[1].Image = "1.31.9", image
		for i, release := range []kops.Release{kops.Release136, kops.Release137} {
			why := ReadyFor(in, Run(in, nil), release).Blockers
			if boots := !strings.Contains(strings.Join(why, "\n"), "MU707"); boots != want[i] {
				t.Errorf("%s, kOps %s: %q; want that it boots: %v", image, release, why, want[i])
			}
		}
	}
}
