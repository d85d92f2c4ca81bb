// Package configtest has node configurations for tests.
package configtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/node/config"
)

// Worker is the configuration of a worker that enrolls with a token.
const Worker = `
cluster: home.example
node: w1
role: worker
caPin: sha256:0000000000000000000000000000000000000000000000000000000000000001
services:
- name: api.internal
  addresses: ["10.0.0.1:6443", "[fd00::1]:6443"]
  balance: 127.0.0.1:6443
discovery:
  servers: ["10.0.0.1:7947"]
  tokenFile: token
`

// ControlPlane is the configuration of a control-plane node that serves discovery.
const ControlPlane = `
cluster: home.example
node: cp-1
role: control-plane
services: [{name: api.internal, publish: "10.0.0.1:6443"}]
discovery: {listen: "10.0.0.1:7947"}
`

// Load writes text to a file in a temporary directory and loads it as a daemon does.
func Load(t testing.TB, text string) (config.Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return config.LoadConfig(path)
}
