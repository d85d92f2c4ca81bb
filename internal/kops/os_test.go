package kops

import "testing"

func TestOSOfRecognisesImagesOfEveryCloud(t *testing.T) {
	for want, names := range map[string][]string{
		"Ubuntu 20.04": {
			"099720109477/ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20250624",
			"ubuntu/ubuntu/images/hvm-ssd/ubuntu-focal-20.04-arm64-server-20221018",
			"ssm:/aws/service/canonical/ubuntu/server/20.04/stable/current/amd64/hvm/ebs-gp2/ami-id",
			"ssm:/aws/service/canonical/ubuntu/server/focal/stable/current/amd64/hvm/ebs-gp2/ami-id",
			"ubuntu-os-cloud/ubuntu-2004-focal-v20240607", "Canonical:0001-com-ubuntu-server-focal:20_04-lts-gen2:20.04.202505200",
			"ubuntu-20-04-x64", "ubuntu-20.04", "ubuntu_focal", "Ubuntu 20.04.6 LTS", "ubuntu2004-k8s-1.22.10",
			"Canonical, Ubuntu, 20.04 LTS, amd64 focal image build on 2022-10-18", "acme/ubuntu-hardened-20.04-v3",
		},
		"Ubuntu 18.04": {"Canonical:UbuntuServer:18.04-LTS:latest"},
		"Ubuntu 22.04": {"099720109477/ubuntu-eks/k8s_1.29/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-20240410", "Ubuntu-22.04-20.10.2023"},
		"Ubuntu 24.04": {
			"099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260714", "Canonical:ubuntu-24_04-lts:server:24.04.202606060",
			"ubuntu-os-cloud/ubuntu-2404-noble-amd64-v20260615", "linode/ubuntu24.04", "ubuntu_noble",
		},
		"Ubuntu 25.04": {"ubuntu/ubuntu/images/hvm-ssd-gp3/ubuntu-plucky-25.04-amd64-server-20250415"},
		"Debian 9":     {"kope.io/k8s-1.17-debian-stretch-amd64-hvm-ebs-2021-02-05"},
		"Debian 10":    {"136693071363/debian-10-amd64-20210208-542", "debian-cloud/debian-10-buster-v20240417", "Debian GNU/Linux 10 (buster)"},
		"Debian 12":    {"debian11/debian-12-amd64-20240717-1811", "ssm:/aws/service/debian/release/12/latest/amd64", "Debian:debian-12:12-gen2:latest"},
		"Amazon Linux 2": {
			"amazon/amzn2-ami-kernel-5.10-hvm-2.0.20230418.0-x86_64-gp2", "Amazon Linux 2", "acme/base-al2-2023-04-18",
			"ssm:/aws/service/ami-amazon-linux-latest/amzn2-ami-hvm-x86_64-gp2", "ssm:/aws/service/eks/optimized-ami/1.29/amazon-linux-2/recommended/image_id",
		},
		"Amazon Linux 2023": {
			"137112412989/al2023-ami-2023.6.20250115.0-kernel-6.1-x86_64", "Amazon Linux 2023.6.20250115",
			"ssm:/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64",
		},
		"Amazon Linux 2027":      {"amazon/al2027-preview-ami-2027.0.20260901.0-kernel-7.1-x86_64"},
		"RHEL 7":                 {"Red Hat Enterprise Linux Server 7.9 (Maipo)"},
		"RHEL 8":                 {"redhat/RHEL-8.10.0_HVM-20240514-x86_64-76-Hourly2-GP3", "rhel-cloud/rhel-8-v20240611", "Red Hat Enterprise Linux 8.10 (Ootpa)"},
		"RHEL 10":                {"309956199498/RHEL-10.0.0_HVM-20250730-x86_64-0-Hourly2-GP3"},
		"Rocky Linux 9":          {"rocky/Rocky-9-EC2-Base-9.4-20240523.0.x86_64", "rocky-linux-cloud/rocky-linux-9-optimized-gcp-v20240611", "Rocky Linux 9.4 (Blue Onyx)"},
		"CentOS 7":               {"CentOS Linux 7 (Core)"},
		"Fedora 41":              {"Fedora Linux 41 (Cloud Edition)"},
		"Flatcar":                {"075585003325/Flatcar-stable-3815.2.5-hvm", "Flatcar Container Linux by Kinvolk 3815.2.5 (Oklo)"},
		"Container-Optimized OS": {"cos-cloud/cos-stable-77-12371-114-0", "Container-Optimized OS from Google"},
	} {
		for _, name := range names {
			if got, ok := OSOf(name); !ok || got.String() != want {
				t.Errorf("OSOf(%q) = %q, %v; want %s", name, got, ok, want)
			}
		}
	}
}

func TestOSOfDoesNotGuess(t *testing.T) {
	for _, texts := range [][]string{
		{""}, {"ami-0a12004bc2004def0"}, {"ssm:/acme/golden/ami-id"}, {"acme/k8s-node-20.04"}, {"acme/ubuntu-latest"}, {"acme/ubuntu-20240410"},
		{"acme/ubuntu-k8s-1.22.10"}, {"acme/ubuntu-2020-04-10"}, {"focal-systems/base"}, {"acme/global2-node"}, {"acme/debian-20240717"},
		{"acme/ubuntu-focal-22.04"}, {"acme/ubuntu-20.04-upgraded-to-22.04"}, {"acme/amzn2-to-al2023"}, {"acme/rhel-2024"},
		{"acme-ubuntu-22.04", "Canonical, Ubuntu, 20.04 LTS"},
	} {
		if got, ok := OSOf(texts...); ok {
			t.Errorf("OSOf(%q) = %s; want unknown", texts, got)
		}
	}
}

func TestSupportEndsWhereNodeupRefuses(t *testing.T) {
	for _, tc := range []struct {
		os          OS
		first, last Release
	}{
		{OS{Ubuntu, "18.04"}, 18, 27}, {OS{Ubuntu, "20.04"}, 18, 35}, {OS{Ubuntu, "24.04"}, 29, 37}, {OS{Debian, "10"}, 18, 35},
		{OS{AmazonLinux, "2"}, 18, 35}, {OS{AmazonLinux, "2027"}, 37, 37}, {OS{Flatcar, ""}, 18, 37}, {OS{Ubuntu, "25.04"}, 0, 0},
	} {
		for r := Release(18); r <= Release137; r++ {
			if got, want := tc.os.SupportedBy(r), tc.first <= r && r <= tc.last; got != want {
				t.Errorf("%s supported by kOps %s: %v, want %v", tc.os, r, got, want)
			}
		}
	}
}
