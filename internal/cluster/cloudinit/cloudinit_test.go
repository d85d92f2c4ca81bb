package cloudinit

import (
	"os"
	"path/filepath"
	"testing"
)

// The files in testdata are the output of the module update_etc_hosts of cloud-init 22.4.2, by value of manage_etc_hosts.
func read(t *testing.T, names ...string) (all []byte) {
	t.Helper()
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, data...)
	}
	return all
}

func TestTheLastBootInTheLogDecides(t *testing.T) {
	for _, tt := range []struct {
		boots []string
		want  Hosts
	}{
		{nil, Unknown},
		{[]string{"hosts"}, Unknown},
		{[]string{"true.log"}, Rewritten},
		{[]string{"localhost.log"}, Kept},
		{[]string{"unset.log"}, Kept},
		{[]string{"skipped.log"}, Kept},
		{[]string{"true.log", "unset.log"}, Kept},
		{[]string{"unset.log", "true.log"}, Rewritten},
	} {
		if got := FromLog(read(t, tt.boots...)); got != tt.want {
			t.Errorf("%v: %q; want %q", tt.boots, got, tt.want)
		}
	}
	if got := FromLog([]byte("Rendering content of '/etc/cloud/templates/sources.list.debian.tmpl' using renderer jinja\n")); got != Unknown {
		t.Errorf("another module's template: %q", got)
	}
}

func TestOnlyARewrittenHostsFileTells(t *testing.T) {
	if got := FromHostsFile(read(t, "hosts")); got != Rewritten {
		t.Errorf("cloud-init's file: %q", got)
	}
	if got := FromHostsFile([]byte("127.0.0.1 localhost\n")); got != Unknown {
		t.Errorf("a plain file: %q", got)
	}
}

func TestOnlyStockImagesAreRecognized(t *testing.T) {
	for _, tt := range []struct {
		image    string
		want     Hosts
		boothook bool
	}{
		{"136693071363/debian-11-amd64-20250703-2162", Rewritten, true},
		{"debian-11-arm64-20250703-2162", Rewritten, true},
		{"ssm:/aws/service/debian/release/bullseye/latest/amd64", Rewritten, true},
		{"debian/debian-12-amd64-20250316-2053", Kept, false},
		{"", Kept, false},
		{"099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260218", Kept, false},
		{"ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251022", Kept, false},
		{"ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id", Kept, false},
		{"amazon/al2023-ami-2023.7.20250414.0-kernel-6.1-x86_64", Kept, false},
		{"309956199498/RHEL-9.5.0_HVM-20250313-x86_64-0-Hourly2-GP3", Kept, false},
		{"792107900819/Rocky-9-EC2-Base-9.5-20241118.0.x86_64", Kept, false},
		{"075585003325/Flatcar-stable-4152.2.0-hvm", Kept, false},
		{"acme-ubuntu-24.04-hardened", Unknown, true},
		{"ami-0123456789abcdef0", Unknown, false}, // it may be Flatcar
	} {
		if got := FromImage(tt.image, true); got.Hosts != tt.want || got.NeedsBoothook() != tt.boothook {
			t.Errorf("%q: %+v; want %q, and a boothook: %v", tt.image, got, tt.want, tt.boothook)
		}
	}
	if got := FromImage("debian-12-amd64-1", false); got.Hosts != Unknown || got.NeedsBoothook() {
		t.Errorf("on another cloud: %+v", got)
	}
}

func TestALaterCloudConfigReplacesTheSetting(t *testing.T) {
	for _, tt := range []struct {
		before Hosts
		part   string
		want   Hosts
	}{
		{Unknown, "packages: [jq]", Unknown},
		{Rewritten, "packages: [jq]", Rewritten},
		{Unknown, "# manage_etc_hosts: true", Unknown},
		{Kept, "manage_etc_hosts: [", Kept},
		{Kept, "manage_etc_hosts: True", Rewritten},
		{Unknown, "manage_etc_hosts: yes", Rewritten},
		{Unknown, "manage_etc_hosts: template", Rewritten},
		{Unknown, "a: &a true\nmanage_etc_hosts: *a", Rewritten},
		{Rewritten, "manage_etc_hosts: localhost", Kept},
		{Rewritten, "manage_etc_hosts: false", Kept},
		{Rewritten, "merge_how: dict(no_replace)\nmanage_etc_hosts: false", Rewritten},
	} {
		if got := tt.before.AfterCloudConfig([]byte(tt.part)); got != tt.want {
			t.Errorf("%q, then %q: %q; want %q", tt.before, tt.part, got, tt.want)
		}
	}
}

func TestANodeOverrulesTheImageButNotARequestedRewrite(t *testing.T) {
	for _, tt := range []struct{ image, userData, node, want Hosts }{
		{Rewritten, Unknown, Unknown, Rewritten},
		{Rewritten, Kept, Unknown, Kept},
		{Rewritten, Unknown, Kept, Kept},
		{Kept, Kept, Rewritten, Rewritten},
		{Kept, Rewritten, Kept, Rewritten},
		{Unknown, Unknown, Unknown, Unknown},
	} {
		if got := Combine(Evidence{Hosts: tt.image}, tt.userData, Evidence{Hosts: tt.node}).Hosts; got != tt.want {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}
