package kops

import (
	"cmp"
	"strings"
)

// imageOwners has the AWS accounts for which kOps has, or had, an alias (v1.21.5:upup/pkg/fi/cloudup/awsup/aws_cloud.go, resolveImage).
var imageOwners = map[string]string{
	"amazon": "137112412989", "amazon.com": "137112412989", "centos": "125523088429", "coreos": "595879546273", "coreos.com": "595879546273",
	"debian9": "379101102735", "debian10": "136693071363", "debian11": "136693071363", "flatcar": "075585003325",
	"kopeio": "383156758163", "kope.io": "383156758163", "redhat": "309956199498", "redhat.com": "309956199498", "ubuntu": "099720109477",
}

// SplitAMIName returns the account and the name of a spec.image that names one AMI of some owner. kOps no longer finds that AMI once it
// is deprecated (kops#14027).
func SplitAMIName(image string) (account, name string, ok bool) {
	owner, name, ok := strings.Cut(image, "/")
	return cmp.Or(imageOwners[owner], owner), name, ok && !IsDynamicImage(image) && owner != "self"
}

// FlatcarPluginDirectory is the spec.kubelet.volumePluginDirectory that kOps sets if [IsFlatcarImage] holds.
const FlatcarPluginDirectory = "/var/lib/kubelet/volumeplugins/"

// ImageOf returns a spec.image of an operating system on a cloud; empty if none is known. On AWS it names the vendor's SSM parameter,
// which resolves also when the AMI is deprecated. The others are those of v1.36.2:channels/stable.
func ImageOf(cloud string, os OS, arm bool) string {
	if os == RecommendedOS() {
		return SupportedImage(cloud, arm)
	}

	arch, amazonArch := "amd64", "x86_64"
	if arm {
		arch, amazonArch = "arm64", "arm64"
	}

	switch {
	case cloud == aws && os.Distribution == Ubuntu:
		return "ssm:/aws/service/canonical/ubuntu/server/" + os.Version + "/stable/current/" + arch + "/hvm/ebs-gp2/ami-id"
	case cloud == aws && os.Distribution == Debian:
		return "ssm:/aws/service/debian/release/" + os.Version + "/latest/" + arch
	case cloud == aws && os == OS{AmazonLinux, "2023"}:
		return "ssm:/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-" + amazonArch
	case cloud == gce && !arm:
		return map[OS]string{
			{Ubuntu, "20.04"}: "ubuntu-os-cloud/ubuntu-2004-focal-v20240607", {Ubuntu, "22.04"}: "ubuntu-os-cloud/ubuntu-2204-jammy-v20250615",
		}[os]
	}

	return ""
}
