package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckBeforeANodeJoins(t *testing.T) {
	const worker = `cluster: home.example
node: w1
role: worker
stateDir: state
hosts: {disabled: true}
services:
- {name: api.internal, addresses: ["10.0.0.1:6443"], balance: "127.0.0.1:7443", certificate: kubelet.pem, key: kubelet.pem}
`
	for _, tt := range []struct {
		name, more, args string
		code             int
		wantOutput       string
	}{
		{"a missing CA may be misspelt", "ca: ca.crt", "check", exitUsage, "add --before-join"},
		{"or still to come", "ca: ca.crt", "check --before-join", exitOK, "not there yet: ca "},
		{"as the kubelet's certificate", "ca: ca.crt", "check --before-join", exitOK, "kubelet.pem: no such file"},
		{"what is there has to be right", "ca: node.yaml", "check --before-join", exitUsage, "no PEM certificate"},
		{"no token comes by joining", "ca: ca.crt\ndiscovery: {servers: [\"10.0.0.1:7947\"], tokenFile: token}", "check --before-join", exitUsage, "run muster token create"},
		{"other commands have no use for it", "ca: ca.crt", "status --before-join", exitUsage, "--before-join is for check"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "node.yaml")
			if err := os.WriteFile(path, []byte(worker+tt.more), 0o600); err != nil {
				t.Fatal(err)
			}
			var logged strings.Builder
			code := Main("muster-agent", nil, append(strings.Fields(tt.args), "--config", path), &logged, &logged)
			if code != tt.code || !strings.Contains(logged.String(), tt.wantOutput) {
				t.Errorf("exit %d, %q; want %d, %q", code, logged.String(), tt.code, tt.wantOutput)
			}
		})
	}
}
