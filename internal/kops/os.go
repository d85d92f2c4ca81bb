package kops

import (
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// OS is an operating system, as precise as nodeup tells them apart.
type OS struct {
	Distribution string // such as Ubuntu
	Version      string // such as 24.04; empty where nodeup ignores the version
}

// String returns "Ubuntu 24.04" and the like.
func (os OS) String() string { return strings.TrimSpace(os.Distribution + " " + os.Version) }

// The distributions that [OSOf] recognises.
const (
	AmazonLinux  = "Amazon Linux"
	Bottlerocket = "Bottlerocket"
	CentOS       = "CentOS"
	ContainerOS  = "Container-Optimized OS"
	Debian       = "Debian"
	Fedora       = "Fedora"
	Flatcar      = "Flatcar"
	RHEL         = "RHEL"
	Rocky        = "Rocky Linux"
	Ubuntu       = "Ubuntu"
)

// osSupport is what is known about one operating system.
type osSupport struct {
	os          OS
	first, last Release // of the releases whose nodeup runs on it; last is 0 if 1.37 still does
	oldGlibc    bool    // its glibc is older than 2.34
	cgroupV1    bool    // it boots with cgroup v1 unless the image was changed
}

// operatingSystems has every system that nodeup of kOps 1.18 to 1.37 accepts. On any other, nodeup exits with "unsupported
// distro" (v1.36.2:util/pkg/distributions/identify.go:110).
//
// The source is that file at every tag (v1.18.3:nodeup/pkg/distros/identify.go before it moved), and not the matrix in
// docs/operations/images.md, which differs from the code for Ubuntu 16.04 and 26.04, Debian 13 and Fedora. A release stands for
// its latest patch; a comment names the patch where earlier ones differ.
var operatingSystems = []osSupport{
	{os: OS{AmazonLinux, "2"}, first: 18, last: 35, oldGlibc: true, cgroupV1: true},
	{os: OS{AmazonLinux, "2023"}, first: 27},
	{os: OS{AmazonLinux, "2027"}, first: 37},
	{os: OS{CentOS, "7"}, first: 18, last: 22, oldGlibc: true, cgroupV1: true},
	{os: OS{CentOS, "8"}, first: 18, last: 22, oldGlibc: true, cgroupV1: true},
	{os: OS{CentOS, "9"}, first: 35},
	{os: OS{CentOS, "10"}, first: 35},
	{os: OS{ContainerOS, ""}, first: 18},
	{os: OS{Debian, "9"}, first: 18, last: 22, oldGlibc: true, cgroupV1: true},
	{os: OS{Debian, "10"}, first: 18, last: 35, oldGlibc: true, cgroupV1: true},
	{os: OS{Debian, "11"}, first: 21, oldGlibc: true}, // from 1.21.1
	{os: OS{Debian, "12"}, first: 26},                 // from 1.26.3
	{os: OS{Debian, "13"}, first: 32},                 // from 1.32.2, except 1.33.0
	{os: OS{Fedora, "41"}, first: 31},
	{os: OS{Fedora, "42"}, first: 35},
	{os: OS{Fedora, "43"}, first: 35},
	{os: OS{Fedora, "44"}, first: 35},
	{os: OS{Flatcar, ""}, first: 18},
	{os: OS{RHEL, "7"}, first: 18, last: 22, oldGlibc: true, cgroupV1: true},
	{os: OS{RHEL, "8"}, first: 18, oldGlibc: true, cgroupV1: true},
	{os: OS{RHEL, "9"}, first: 27},
	{os: OS{RHEL, "10"}, first: 35},
	{os: OS{Rocky, "8"}, first: 23, oldGlibc: true, cgroupV1: true}, // from 1.23.2
	{os: OS{Rocky, "9"}, first: 30},
	{os: OS{Rocky, "10"}, first: 35},
	{os: OS{Ubuntu, "16.04"}, first: 18, last: 22, oldGlibc: true, cgroupV1: true},
	{os: OS{Ubuntu, "18.04"}, first: 18, last: 27, oldGlibc: true, cgroupV1: true}, // except 1.23.0 and 1.23.1
	{os: OS{Ubuntu, "20.04"}, first: 18, last: 35, oldGlibc: true, cgroupV1: true},
	{os: OS{Ubuntu, "20.10"}, first: 20, last: 28, oldGlibc: true, cgroupV1: true},
	{os: OS{Ubuntu, "21.04"}, first: 21, last: 28, oldGlibc: true, cgroupV1: true},
	{os: OS{Ubuntu, "21.10"}, first: 22, last: 28},
	{os: OS{Ubuntu, "22.04"}, first: 23},
	{os: OS{Ubuntu, "24.04"}, first: 29},
	{os: OS{Ubuntu, "25.10"}, first: 35},
	{os: OS{Ubuntu, "26.04"}, first: 35}, // from 1.35.1
}

func (os OS) lookUpKopsSupport() osSupport {
	found, _ := lists.Find(operatingSystems, func(s osSupport) bool { return s.os == os })
	return found
}

// Releases returns the first and the last of kOps 1.18 to 1.37 whose nodeup runs on the system; ok is false if none does.
func (os OS) Releases() (first, last Release, ok bool) {
	s := os.lookUpKopsSupport()
	if s.first != 0 && s.last == 0 {
		s.last = NewestKnownRelease
	}
	return s.first, s.last, s.first != 0
}

// SupportedBy reports whether nodeup of the latest patch of a release, from 1.18 to 1.37, runs on the system.
func (os OS) SupportedBy(r Release) bool {
	first, last, ok := os.Releases()
	return ok && first <= r && r <= last
}

// RunsContainerd reports whether the release binary of a containerd version starts on the system. nodeup installs the dynamically
// linked one (v1.36.2:pkg/nodemodel/wellknownassets/containerd.go:34), which from 2.1 on needs glibc 2.34
// (aws/amazon-vpc-cni-k8s#3789, kubesphere/kubekey#3244).
func (os OS) RunsContainerd(major, minor int) bool {
	return !os.lookUpKopsSupport().oldGlibc || major < 2 || major == 2 && minor < 1
}

// RunsKubelet reports whether the kubelet of Kubernetes 1.minor starts on an unchanged image of the system. From 1.35 on the
// kubelet refuses cgroup v1 unless failCgroupV1 is false (KEP-5573), for which kOps up to 1.37 has no field.
func (os OS) RunsKubelet(minor int) bool { return !os.HasCgroupV1() || minor < 35 }

// HasCgroupV1 reports whether an unchanged image of the system boots with cgroup v1.
func (os OS) HasCgroupV1() bool { return os.lookUpKopsSupport().cgroupV1 }

// DefaultOS returns the system of an instance group without spec.image, for Kubernetes 1.minor and kOps's stable or alpha channel.
// The channels list images for AWS, GCE and Azure (v1.37.0:channels/stable), kOps has the same systems built in for DigitalOcean,
// Hetzner and Scaleway (v1.35.1:upup/pkg/fi/cloudup/populate_instancegroup_spec.go:56), and OpenStack has no default.
func DefaultOS(cloud string, minor int) (OS, bool) {
	switch {
	case cloud == openStack || minor < 18:
		return OS{}, false
	case minor < 27:
		return OS{Ubuntu, "20.04"}, true
	case minor < 32:
		return OS{Ubuntu, "22.04"}, true
	}
	return OS{Ubuntu, "24.04"}, true
}

// RecommendedOS returns the system to move to from one that is no longer supported: kOps's default since Kubernetes 1.32.
func RecommendedOS() OS { return OS{Ubuntu, "24.04"} }

// SuccessorSystems returns the systems to move to from an unsupported one, the preferred ones first.
func SuccessorSystems() []OS {
	return []OS{{AmazonLinux, "2023"}, {Debian, "12"}, {RHEL, "9"}, {Ubuntu, "24.04"}, {Ubuntu, "22.04"}}
}

// SupportedImage returns a spec.image of [RecommendedOS] on a cloud; empty where each installation has its own names. They are
// those of v1.37.0:docs/operations/images.md, channels/stable and upup/pkg/fi/cloudup/populate_instancegroup_spec.go:59.
func SupportedImage(cloud string, arm bool) string {
	arch, sku := "amd64", "server"
	if arm {
		arch, sku = "arm64", "server-arm64"
	}
	return map[string]string{
		aws:          "ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/" + arch + "/hvm/ebs-gp3/ami-id",
		azure:        "Canonical:ubuntu-24_04-lts:" + sku + ":24.04.202606060",
		digitalOcean: "ubuntu-24-04-x64",
		gce:          "ubuntu-os-cloud/ubuntu-2404-noble-" + arch + "-v20260615",
		hetzner:      "ubuntu-24.04",
		scaleway:     "ubuntu_noble",
	}[cloud]
}

// IsDynamicImage reports whether each kops update may find another image for a spec.image.
func IsDynamicImage(image string) bool {
	return image == "" || strings.HasPrefix(image, "ssm:") || strings.ContainsAny(image, "*?")
}

// IsFlatcarImage reports whether kOps takes a spec.image for Flatcar, which it does by the text alone. It then sets the cluster's
// kubelet.volumePluginDirectory (v1.36.2:upup/pkg/fi/cloudup/apply_cluster.go:199). For an Auto Scaling group, kOps has no other
// use for the text than to find the AMI.
func IsFlatcarImage(image string) bool { return strings.Contains(strings.ToLower(image), "flatcar") }
