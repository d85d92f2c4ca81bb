package packaging_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The scripts run against a fake systemctl that only records its arguments.
func TestScriptsStartNothingAndStopOnRemovalOnly(t *testing.T) {
	for _, tt := range []struct {
		name, script, arg string
		taken             bool // protokube's place
		want              string
	}{
		{"installing only tells systemd", "postinstall.sh", "configure", false, "daemon-reload\n"},
		{"a .deb's removal stops the agent", "preremove-muster-agent.sh", "remove", false, "disable --now muster-agent.service\n"},
		{"an .rpm's removal stops both of the peer's units", "preremove-muster-peer.sh", "0", false, "disable --now muster-peer.service muster-protokube.service\n"},
		{"and gives protokube its place back", "preremove-muster-peer.sh", "remove", true, "muster-peer release --yes\ndisable --now muster-peer.service muster-protokube.service\n"},
		{"a .deb's upgrade stops nothing", "preremove-muster-agent.sh", "upgrade", false, ""},
		{"an .rpm's upgrade stops nothing", "preremove-muster-peer.sh", "1", true, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			text, err := os.ReadFile(filepath.Join("scripts", tt.script))
			if err != nil {
				t.Fatal(err)
			}
			// systemd counts as running.
			script := strings.NewReplacer("/run/systemd/system", dir, "/etc/systemd/system/protokube.service.d", dir, "/usr/bin/muster-peer", "systemctl muster-peer").Replace(string(text))
			if tt.taken {
				if err := os.WriteFile(filepath.Join(dir, "muster.conf"), nil, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			fake := "#!/bin/sh\necho \"$@\" >> " + filepath.Join(dir, "said") + "\n"
			if err := errors.Join(os.WriteFile(filepath.Join(dir, "systemctl"), []byte(fake), 0o755), os.WriteFile(filepath.Join(dir, "said"), nil, 0o644)); err != nil {
				t.Fatal(err)
			}
			cmd := exec.Command("sh", "-c", script, tt.script, tt.arg)
			cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			output, err := os.ReadFile(filepath.Join(dir, "said"))
			if err != nil {
				t.Fatal(err)
			}
			if got := string(output); got != tt.want {
				t.Errorf("systemctl was called with %q; want %q", got, tt.want)
			}
		})
	}
}
