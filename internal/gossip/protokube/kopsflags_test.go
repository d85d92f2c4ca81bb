package protokube

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// What kOps writes to the unit's ExecStart: its expected outputs (nodeup/pkg/model/tests/protokube/tasks-protokube.yaml, whose line is the
// same in v1.28.7, v1.29.2, v1.30.4, v1.31.0, v1.32.4, v1.33.2, v1.34.3 and v1.35.2, and of v1.36.2), and the first
// with the fields that it fills for a gossiping worker (ProtokubeFlags in nodeup/pkg/model/protokube.go).
const (
	golden135 = "/opt/kops/bin/protokube --bootstrap-master-node-labels=true --cloud=aws --cluster-id=minimal.example.com --containerized=false --dns-internal-suffix=.internal.minimal.example.com --master=true --node-name=master.hostname.invalid --v=4 --zone=*/Z1AFAKE1ZON3YO"
	golden136 = "/opt/kops/bin/protokube --cloud=aws --containerized=false --gossip=true --v=4"
	worker135 = "/opt/kops/bin/protokube --bootstrap-master-node-labels=true --channels=s3://store/atlas.k8s.local/addons/bootstrap-channel.yaml --cloud=aws --cluster-id=atlas.k8s.local --containerized=false --dns-internal-suffix=internal.atlas.k8s.local --gossip=true --gossip-protocol-secondary= --gossip-secret=sesame --master=false --node-name=i-0a1b --v=4"
)

func awsInstance() Clouds {
	return Clouds{cluster.AWS: &fakeCloud{self: cloud.Self{Cluster: "atlas.k8s.local", Name: "i-0a1b", Addr: netip.MustParseAddr("10.0.0.7")}}}
}

func TestUnitsOfEveryRelease(t *testing.T) {
	for name, line := range map[string]string{"1.36": golden136, "1.28 to 1.35": worker135} {
		args := strings.Fields(line)[1:]
		if !IsSelected(args) {
			t.Errorf("%s: the line does not ask for protokube's place", name)
		}
		cfg, err := parseArgs(t.Context(), args, awsInstance())
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if cfg.Cluster != "atlas.k8s.local" || cfg.Node != "i-0a1b" || cfg.Primary.Protocol != cluster.ProtocolMesh || cfg.HostsFile != "/etc/hosts" {
			t.Errorf("%s: %+v", name, cfg)
		}
		if paired := cfg.Secondary.Protocol != ""; paired != (line == golden136) {
			t.Errorf("%s: a secondary overlay is %v", name, paired)
		}
	}
}

func TestWhichNodesApplyAddonsAndWhichGossip(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	const labels, addons = "the labels of node master.hostname.invalid", "the add-ons of s3://store/a.yaml, the add-ons of s3://store/b.yaml"
	for _, tt := range []struct {
		name, line, wantAddons string
		gossips                bool
	}{
		{"the control plane of a cluster with DNS", golden135, labels, false},
		{"with add-ons", golden135 + " --channels=s3://store/a.yaml,s3://store/b.yaml", labels + ", " + addons, false},
		{"told not to gossip", golden135 + " --gossip=false --seeds=10.0.0.1", labels, false},
		{"of a cluster that gossips", golden135 + " --gossip=true", labels, true},
		{"for which somebody names peers", golden135 + " --seeds=10.0.0.1", labels, true},
		{"without labels", golden135 + " --gossip=true --bootstrap-master-node-labels=false", "nothing", true},
		{"a worker, whose unit names channels and labels, too", worker135, "", true},
		{"any node of 1.36", golden136, "", true},
	} {
		clouds := Clouds{} // who does not gossip asks nobody
		if tt.gossips {
			clouds = awsInstance()
		}
		cfg, err := parseArgs(t.Context(), strings.Fields(tt.line)[1:], clouds)
		wantAddons := ""
		if cfg.Addons != nil {
			wantAddons = cfg.Addons.String()
		}
		if err != nil || wantAddons != tt.wantAddons || cfg.AddonsOnly == tt.gossips || wantAddons != "" && cfg.Addons.Kubeconfig != "/var/lib/kops/kubeconfig" {
			t.Errorf("%s: add-ons %q, gossip %v, error %v; want %q, %v", tt.name, wantAddons, !cfg.AddonsOnly, err, tt.wantAddons, tt.gossips)
		}
	}
	if _, err := parseArgs(t.Context(), []string{"--master", "--bootstrap-master-node-labels"}, nil); err == nil || !strings.Contains(err.Error(), "needs --node-name") {
		t.Errorf("labels for no node: %v", err)
	}
}

// Flags of protokube/cmd/protokube/main.go, the same in v1.28.7 and each release up to v1.35.2, and of klog, which it adds.
func TestEveryFlagOfProtokubeIsKnown(t *testing.T) {
	for _, flag := range []string{
		"--containerized", "--gossip", "--master=false", "--cloud=aws", "--cluster-id=a.k8s.local", "--dns-internal-suffix=.internal.a.k8s.local", "--dns-update-interval=5",
		"--channels=x", "--gossip-protocol=mesh", "--gossip-listen=0.0.0.0:3999", "--gossip-secret=x", "--gossip-protocol-secondary=memberlist", "--gossip-listen-secondary=0.0.0.0:4000",
		"--gossip-secret-secondary=x", "--zone=x", "-z=x", "--bootstrap-master-node-labels", "--node-name=x", "--remove-dns-names=x",
		"--logtostderr", "--alsologtostderr", "--legacy_stderr_threshold_behavior=false", "--stderrthreshold=INFO", "--v=8", "--vmodule=a=1", "--log_dir=x", "--log_file=x",
		"--log_file_max_size=1", "--log_backtrace_at=a:1", "--add_dir_header", "--skip_headers", "--one_output", "--skip_log_headers",
	} {
		if _, err := parseArgs(t.Context(), []string{"--cloud=aws", flag}, awsInstance()); err != nil {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

func TestASecretWithBlanksIsItsFirstWordAsToProtokube(t *testing.T) {
	args := strings.Fields("--cloud=aws --gossip-secret-secondary=or else --gossip-secret=open sesame now --node-name=n")
	cfg, err := parseArgs(t.Context(), args, awsInstance())
	if err != nil || string(cfg.Primary.Secret) != "open" || string(cfg.Secondary.Secret) != "or" || cfg.Node != "n" {
		t.Errorf("secrets %q and %q, node %q, %v", cfg.Primary.Secret, cfg.Secondary.Secret, cfg.Node, err)
	}
}

func TestOwnFlagsComeFromTheUnitsEnvironment(t *testing.T) {
	env := map[string]string{extraArgsEnv: " --networks 10.0.0.0/16\t--status=off "}
	getenv := func(name string) string { return env[name] }
	if got := unitArgs([]string{"--gossip"}, getenv); !slices.Equal(got, []string{"--gossip"}) {
		t.Errorf("outside of protokube's unit: %q", got)
	}
	env[RealProtokubeEnv] = "/run/muster-kops/protokube"
	if got, want := unitArgs([]string{"--gossip"}, getenv), []string{"--gossip", "--networks", "10.0.0.0/16", "--status=off"}; !slices.Equal(got, want) {
		t.Errorf("in it: %q; want %q", got, want)
	}
}

func TestTheLimitOfConnectionsIsKopss(t *testing.T) {
	t.Setenv(connLimitEnv, "12")
	if cfg, err := parseArgs(t.Context(), []string{"--cloud=aws"}, awsInstance()); err != nil || cfg.ConnLimit != 12 {
		t.Errorf("limit %d, %v", cfg.ConnLimit, err)
	}
	t.Setenv(connLimitEnv, "many")
	if _, err := parseArgs(t.Context(), []string{"--cloud=aws"}, awsInstance()); err == nil || !strings.Contains(err.Error(), `GOSSIP_DNS_CONN_LIMIT="many"`) {
		t.Errorf("error %v", err)
	}
}
