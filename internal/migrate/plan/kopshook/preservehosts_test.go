package kopshook

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/docs/findings"
	"github.com/muster-dev/muster/internal/node/hosts"
)

func TestTheHostsBlockSurvivesEveryRewrite(t *testing.T) {
	const own = "127.0.0.1 localhost\n10.1.1.1 registry.example.com"
	dir := t.TempDir()
	file, template := filepath.Join(dir, "hosts"), filepath.Join(dir, "hosts.debian.tmpl")
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	// boot runs the boothook on a hosts file, and returns the template that cloud-init then renders over the file.
	boot := func(text string) string {
		write(file, text)
		if out, err := exec.Command("/bin/sh", "-c", onFiles(preserveScript, file, dir)).CombinedOutput(); err != nil || len(out) > 0 {
			t.Fatalf("%v: %s", err, out)
		}
		rendered, err := os.ReadFile(template)
		if err != nil {
			t.Fatal(err)
		}
		return string(rendered)
	}
	block := func(addr string) string {
		return hosts.GuardBegin + "\n" + addr + "\tapi.internal.atlas.k8s.local\n" + hosts.GuardEnd + "\n"
	}
	write(template, own) // without a final newline
	for _, tt := range []struct{ name, file, want string }{
		{"the first boot", "127.0.0.1 localhost\n", own},
		{"a reboot", own + "\n\n" + block("10.0.0.1") + "10.9.9.9 other\n", own + "\n" + block("10.0.0.1")},
		{"another reboot", own + "\n" + block("10.0.0.1"), own + "\n" + block("10.0.0.1")},
		{"the block has changed", block("10.0.0.2"), own + "\n" + block("10.0.0.2")},
		{"power failed while the file was written", "", own + "\n" + block("10.0.0.2")},
	} {
		if got := boot(tt.file); got != tt.want {
			t.Errorf("%s: got\n%s\nwant\n%s", tt.name, got, tt.want)
		}
	}
}

func TestPreserveHostsIsIdempotentAndReversible(t *testing.T) {
	const group = "kind: InstanceGroup\nspec:\n  role: Node\n"
	for _, before := range []string{group, group + "  additionalUserData:\n  - name: own\n    type: text/cloud-config\n    content: 'manage_etc_hosts: true'\n"} {
		with, err := PreserveHosts([]byte(before))
		if err != nil {
			t.Fatal(err)
		}
		g, err := decodeInstanceGroup(with)
		if err != nil || len(g.Spec.UserData) == 0 || g.Spec.UserData[len(g.Spec.UserData)-1] != (userDataEntry{"muster-preserve-hosts", "text/cloud-boothook", preserveScript}) {
			t.Fatalf("%v:\n%s", err, with)
		}
		if again, err := PreserveHosts(with); err != nil || string(again) != string(with) {
			t.Errorf("a second time: %v:\n%s", err, again)
		}
		if back, err := UnpreserveHosts(with); err != nil || string(back) != before {
			t.Errorf("removed: %v:\n%s", err, back)
		}
	}
}

func TestTheFindingsPageShowsTheBoothook(t *testing.T) {
	page, _ := findings.Page("MU506")
	if !strings.Contains(strings.ReplaceAll(page, "\n      ", "\n"), preserveScript) {
		t.Errorf("MU506.md lacks:\n%s", preserveScript)
	}
}
