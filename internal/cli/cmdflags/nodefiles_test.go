package cmdflags

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

const (
	localhost = "127.0.0.1 localhost\n"
	begin     = "# Begin host entries managed by kops - do not edit\n"
	end       = "# End host entries managed by kops\n"
	api       = "api.internal.a.k8s.local"
)

// seen is a cluster of two nodes.
func seen() audit.Input {
	return audit.Input{Spec: &cluster.Cluster{Name: "a.k8s.local"}, Cloud: &cloud.Observation{Groups: []cloud.Group{{Instances: []cloud.Instance{
		{ID: "i-1", Addr: netip.MustParseAddr("10.0.0.21")}, {ID: "i-2", Addr: netip.MustParseAddr("10.0.0.22")},
	}}}}}
}

func TestWhatIsReadFromAHostsFile(t *testing.T) {
	addrs := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}
	for name, tt := range map[string]struct {
		file string
		want audit.HostsFile
	}{
		"two addresses": {localhost + begin + "10.0.0.1\t" + api + "\r\n10.0.0.2\t" + api + "\n" + end,
			audit.HostsFile{Block: map[string][]netip.Addr{api: addrs}, API: addrs}},
		"an address that a person wrote outside the block": {localhost + "10.0.0.1 " + api + "\n", audit.HostsFile{Block: map[string][]netip.Addr{api: addrs[:1]}, API: addrs[:1]}},
		"none":                   {localhost + "::1 ip6-localhost\n", audit.HostsFile{}},
		"an address with a port": {localhost + begin + "10.0.0.1:443\t" + api + "\n" + end, audit.HostsFile{Malformed: "10.0.0.1:443 " + api}},
	} {
		in := seen()
		if !isHostsFile([]byte(tt.file)) {
			t.Errorf("%s: counts as no hosts file", name)
		}
		if err := (NodeFiles{hosts: map[string][]byte{"i-1": []byte(tt.file)}}).AddTo(&in); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if diff := cmp.Diff(map[string]audit.HostsFile{"i-1": tt.want}, in.Hosts, cmpopts.EquateComparable(netip.Addr{}), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWhatIsNoHostsFileProvesNothing(t *testing.T) {
	for _, text := range []string{"", "\n# comment\n", "Permission denied (publickey).\n", "cat: /etc/hosts: No such file or directory\n", "10.0.0.1\n"} {
		if isHostsFile([]byte(text)) {
			t.Errorf("%q counts as a hosts file", text)
		}
	}
}

func TestAHostsFileOfAnotherMachineIsRefused(t *testing.T) {
	for file, want := range map[string]string{
		localhost + "127.0.1.1 ip-10-0-0-22.ec2.internal ip-10-0-0-22\n": "--hosts i-1: the file has the hostname ip-10-0-0-22.ec2.internal, which belongs to instance i-2; copy each node's own /etc/hosts",
		localhost + "10.9.0.1 api.internal.b.k8s.local\n":                "--hosts i-1: the file is from a node of cluster b.k8s.local, not a.k8s.local",
	} {
		in := seen()
		if err := (NodeFiles{hosts: map[string][]byte{"i-1": []byte(file)}}).AddTo(&in); err == nil || err.Error() != want {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
	in := seen()
	const want = `--hosts: no instance "i-3" in the cluster; see the cloud's console for its ID`
	if err := (NodeFiles{hosts: map[string][]byte{"i-3": []byte(localhost)}}).AddTo(&in); err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

func TestAHostsFileReadsTheSameHoweverItWasSaved(t *testing.T) {
	const block = begin + "10.0.0.1\t" + api + "\n" + end
	read := func(text string) string {
		in, file := seen(), filepath.Join(t.TempDir(), "hosts")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		n, err := Audit{Hosts: []string{"i-1=" + file}}.ReadNodeFiles(t.Context(), console.Streams{})
		if err == nil {
			err = n.AddTo(&in)
		}
		return fmt.Sprint(in.Hosts, err)
	}
	with := func(pairs ...string) func(string) string { return strings.NewReplacer(pairs...).Replace }
	for text, want := range map[string]string{
		block + localhost:                        "map[" + api + ":[10.0.0.1]] [10.0.0.1]",
		block + "127.0.1.1 ip-10-0-0-22\n":       "which belongs to instance i-2",
		"10.9.0.1 api.internal.b.k8s.local\n":    "of cluster b.k8s.local",
		localhost + "10.0.0.1:443 " + api + "\n": "10.0.0.1:443 " + api,
	} {
		for how, save := range map[string]func(string) string{
			"as it is":                    with(),
			"with a mark":                 func(s string) string { return "\ufeff" + s },
			"as UTF-16":                   func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
			"without its last line's end": strings.TrimSpace,
			"by a word processor":         with(" - ", " \u2013 "),
			"with CRLF":                   with("\n", "\r\n"),
			"with CR":                     with("\n", "\r"),
			"with empty rows and blanks":  with("\n", "  \n\n  ", "\t", "    "),
			"with capitals":               with("api.internal", "API.Internal", "k8s", "K8S", "ip-", "IP-"),
		} {
			if got := read(save(text)); !strings.Contains(got, want) {
				t.Errorf("%q %s: got %s; want %s", text, how, got, want)
			}
		}
	}
}
