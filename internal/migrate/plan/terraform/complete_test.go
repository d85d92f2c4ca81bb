package terraform

import (
	"bytes"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/terraformtest"
)

// dnsName is what the emulated AWS calls the load balancer of the samples.
const dnsName = "api-atlas-k8s-local-85oifr-1.us-east-1.elb.amazonaws.com"

// complete completes a directory, writes it and returns its files.
func complete(t *testing.T, dir string, lb Balancer) map[string]string {
	t.Helper()
	d, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	changes, err := d.Complete(lb)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Write(changes); err != nil {
		t.Fatal(err)
	}
	return contents(t, dir)
}

func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	entries, err := os.ReadDir(filepath.Join(dir, "data"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(dir, "data", e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		files[e.Name()] = string(data)
	}
	return files
}

func rehash(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if !strings.HasSuffix(name, "_user_data") {
			continue
		}
		boot, err := bootconfig.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = strings.Replace(text, boot.ConfigHash, configHash([]byte(files["aws_s3_object_"+nodeupConfigResourceName(boot.Group)+"_content"])), 1)
	}
}

// kOps 1.36 wrote both for one cluster: without the addresses while it could not find them, and then with them.
func TestWhatKopsLeftOutIsWrittenAsKopsWritesIt(t *testing.T) {
	with := fixture.Sample(t, "hybrid-1.36")
	without := fixture.Sample(t, "hybrid-1.36-empty-endpoints")
	want := terraformtest.Files(with)
	got := complete(t, terraformtest.Write(t, terraformtest.Files(without)), Balancer{dnsName, with.LoadBalancerIPs()})
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("differs from what kOps writes (-want +got):\n%s", diff)
	}
}

// No sample in DNS mode None lacks the addresses, so they are taken out.
func TestAddressesThatWereTakenOutComeBack(t *testing.T) {
	sample := fixture.Sample(t, "none-1.36")
	want := terraformtest.Files(sample)
	without := maps.Clone(want)
	for name, text := range without {
		text = regexp.MustCompile(`(?m)^APIServerIPs:\n(- .*\n)+`).ReplaceAllString(text, "")
		text = regexp.MustCompile(`(?m)^  - https://172\..*:3988/\n(  - .*\n)+  tls.*\n`).ReplaceAllString(text, "  - https://kops-controller.internal.atlas.k8s.local:3988/\n")
		without[name] = regexp.MustCompile(`(?m)^- 172\..*\n`).ReplaceAllString(text, "")
	}
	rehash(t, without)
	if maps.Equal(want, without) {
		t.Fatal("nothing was taken out")
	}
	lb := Balancer{dnsName, append(sample.LoadBalancerIPs(), netip.MustParseAddr("203.0.113.9"))} // a public one, which kOps ignores
	dir := terraformtest.Write(t, without)
	if diff := cmp.Diff(want, complete(t, dir, lb)); diff != "" {
		t.Errorf("differs from what kOps writes (-want +got):\n%s", diff)
	}
	d, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if changes, err := d.Complete(lb); len(changes) != 0 || err != nil {
		t.Errorf("a second time changes %d files, %v", len(changes), err)
	}
}

// A run that was killed between any two files is completed by the next.
func TestWritingCanBeKilledAnywhere(t *testing.T) {
	with := fixture.Sample(t, "hybrid-1.36")
	without := terraformtest.Files(fixture.Sample(t, "hybrid-1.36-empty-endpoints"))
	lb := Balancer{dnsName, with.LoadBalancerIPs()}
	for n := 0; ; n++ {
		dir := terraformtest.Write(t, without)
		d, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		changes, err := d.Complete(lb)
		if err != nil {
			t.Fatal(err)
		}
		if n > len(changes) {
			break
		}
		if err := d.Write(changes[:n]); err != nil {
			t.Fatal(err)
		}
		if got := complete(t, dir, lb); !maps.Equal(got, terraformtest.Files(with)) {
			t.Errorf("after %d of %d files: the rest is not completed", n, len(changes))
		}
	}
}

func TestEveryGroupOfRealTerraformGetsAddresses(t *testing.T) {
	v4, v6 := netip.MustParseAddr("172.20.32.7"), netip.MustParseAddr("2001:db8:0:111::7")
	for _, name := range []string{"minimal-dns-none", "gossip-aws"} {
		t.Run(name, func(t *testing.T) {
			dir := terraformtest.Golden(t, name)
			before := contents(t, dir)
			after := complete(t, dir, Balancer{"api-x.elb.amazonaws.com", []netip.Addr{v6, v4}})
			workers := 0
			for name, text := range after {
				if !isScript(name) {
					continue
				}
				boot, err := bootconfig.Parse([]byte(text))
				if err != nil {
					t.Fatal(err)
				}
				config := after["aws_s3_object_"+nodeupConfigResourceName(boot.Group)+"_content"]
				if boot.ConfigHash != configHash([]byte(config)) {
					t.Errorf("%s: nodes would not accept their configuration", name)
				}
				if boot.Role != cluster.RoleNode {
					if want := "\nApiserverAdditionalIPs:\n- 172.20.32.7\n- 2001:db8:0:111::7\n- api-x.elb.amazonaws.com\nAssets:\n"; !strings.Contains(config, want) {
						t.Errorf("%s: the certificate lacks names:\n%s", name, config)
					}
					continue
				}
				workers++
				want := []string{"https://172.20.32.7:3988/", "https://[2001:db8:0:111::7]:3988/"}
				if bootconfig.Path(boot) != cloud.BootAddresses || !slices.Equal(boot.Servers, want) || boot.TLSServerName != "kops-controller.internal."+boot.Cluster {
					t.Errorf("%s: workers ask %q for %q; want %q", name, boot.Servers, boot.TLSServerName, want)
				}
				if strings.Contains(config, "protokube") {
					t.Errorf("%s: workers still get protokube", name)
				}
			}
			if workers == 0 {
				t.Error("no group of workers was looked at")
			}
			for name := range before {
				if !isScript(name) && !strings.Contains(name, "nodeupconfig") && before[name] != after[name] {
					t.Errorf("%s has changed", name)
				}
			}
		})
	}
}

// With compressUserData the boot configuration is packed, and stays so.
func TestAPackedBootConfigurationIsCompleted(t *testing.T) {
	dir := terraformtest.Golden(t, "minimal-dns-none")
	file := filepath.Join(dir, "data/aws_launch_template_nodes.minimal.example.com_user_data")
	plain, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	m := plainBoot.FindSubmatchIndex(plain)
	packed := slices.Concat(plain[:m[0]], []byte("\necho \""), compressKubeEnv(string(plain[m[2]:m[3]])), []byte("\" | base64 -d | gzip -d > conf/kube_env.yaml\n"), plain[m[1]:])
	if err := os.WriteFile(file, packed, 0o644); err != nil {
		t.Fatal(err)
	}
	d, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	changes, err := d.Complete(Balancer{"", []netip.Addr{netip.MustParseAddr("172.20.32.7")}})
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(changes, func(c Change) bool { return filepath.Join(dir, c.Name) == file })
	if i < 0 || !packedBoot.Match(changes[i].New) || bytes.Contains(changes[i].New, []byte("APIServerIPs")) {
		t.Fatalf("it is not packed: %s", changes[i].New)
	}
	if boot, err := bootconfig.Parse(changes[i].New); err != nil || !slices.Equal(boot.APIServerIPs, []string{"172.20.32.7"}) {
		t.Errorf("got %+v, %v", boot, err)
	}
	if diff := d.Diff(changes[i]); !strings.Contains(diff, "\n+APIServerIPs:\n+- 172.20.32.7\n") {
		t.Errorf("the difference cannot be read:\n%s", diff)
	}
}

func TestWhatKopsDidNotWriteSoIsRefused(t *testing.T) {
	const (
		script = "aws_launch_template_nodes.minimal.example.com_user_data"
		config = "aws_s3_object_nodeupconfig-nodes_content"
		spec   = "aws_s3_object_cluster-completed.spec_content"
	)
	inside, outside := netip.MustParseAddr("172.20.32.7"), netip.MustParseAddr("203.0.113.9")
	for title, tt := range map[string]struct {
		file, old, new string
		addr           netip.Addr
		want           string
	}{
		"another release":                {"aws_s3_object_kops-version.txt_content", "1.36.2", "1.35.2", inside, "was written by kOps 1.35.2; generate it with kOps 1.36 or later"},
		"kOps 1.37 without addresses":    {"aws_s3_object_kops-version.txt_content", "1.36.2", "1.37.0", inside, "was generated before the load balancer existed"},
		"no release":                     {"aws_s3_object_kops-version.txt_content", "1.36.2", "latest", inside, `kOps version "latest" is not of the form`},
		"an edited configuration":        {config, "kube-proxy:v1", "kube-proxy:v2", inside, "no node would accept that file; generate both again"},
		"a boot configuration cut short": {script, "\n__EOF_KUBE_ENV\n", "\n", inside, "is truncated"},
		"two hashes":                     {script, "NodeupConfigHash:", "NodeupConfigHash: x\nNodeupConfigHash:", inside, "is not valid kOps YAML"},
		"workers that gossip":            {script, "  servers:\n  - https://kops-controller.internal.minimal.example.com:3988/\n", "", inside, "workers do not get their configuration from kops-controller"},
		"a cluster with DNS":             {spec, "type: None", "type: Public", inside, "its workers do not need the load balancer's addresses"},
		"another cloud":                  {spec, "cloudProvider: aws", "cloudProvider: gce", inside, "is on gce; the patch is needed only on AWS"},
		"no address inside":              {addr: outside, want: "has no address in the cluster's networks"},
	} {
		t.Run(title, func(t *testing.T) {
			dir := terraformtest.Golden(t, "minimal-dns-none")
			if tt.file != "" {
				path := filepath.Join(dir, "data", tt.file)
				data, err := os.ReadFile(path)
				if err != nil || !bytes.Contains(data, []byte(tt.old)) {
					t.Fatalf("%s has no %q: %v", tt.file, tt.old, err)
				}
				if err := os.WriteFile(path, bytes.Replace(data, []byte(tt.old), []byte(tt.new), 1), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			d, err := Open(dir)
			if err != nil {
				t.Fatal(err)
			}
			changes, err := d.Complete(Balancer{"api-x.elb.amazonaws.com", []netip.Addr{tt.addr}})
			if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n") || len(changes) > 0 {
				t.Errorf("%d changes, error %v; want one line with %q", len(changes), err, tt.want)
			}
		})
	}
}

func TestAFileThatChangedMeanwhileIsNotOverwritten(t *testing.T) {
	dir := terraformtest.Golden(t, "minimal-dns-none")
	d, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	changes, err := d.Complete(Balancer{"", []netip.Addr{netip.MustParseAddr("172.20.32.7")}})
	if err != nil {
		t.Fatal(err)
	}
	last := filepath.Join(dir, changes[len(changes)-1].Name)
	if err := os.WriteFile(last, []byte("theirs"), 0o644); err != nil {
		t.Fatal(err)
	}
	before := contents(t, dir)
	if err := d.Write(changes); err == nil || !strings.Contains(err.Error(), "has changed since it was read") {
		t.Errorf("error %v", err)
	}
	if !maps.Equal(before, contents(t, dir)) {
		t.Error("some of it was written")
	}
}

func TestAClassicLoadBalancerDoesNotHideTheAddressesOfTheNLBWithItsName(t *testing.T) {
	const name = "api-atlas-k8s-local-afn08t"
	addresses := []netip.Addr{netip.MustParseAddr("172.20.0.250")}
	seen := &cloud.Observation{
		LoadBalancers: []cloud.LoadBalancer{{Name: name, Class: "classic"}, {Name: name, Class: "network", Addresses: addresses}},
		Gaps:          []cloud.Gap{{What: cloud.GapAddresses, Subject: name, Why: "a Classic Load Balancer has no fixed IP addresses"}},
	}
	if lb, err := BalancerOf(seen); err != nil || !slices.Equal(lb.Addresses, addresses) {
		t.Errorf("got %v, %v; want %v", lb, err, addresses)
	}
	seen.LoadBalancers[1].Addresses = nil
	seen.Gaps = append(seen.Gaps, cloud.Gap{What: cloud.GapAddresses, Subject: name, Why: "access denied"})
	if _, err := BalancerOf(seen); err == nil || !strings.Contains(err.Error(), "access denied") {
		t.Errorf("without the NLB's addresses, the error is %v", err)
	}
}
