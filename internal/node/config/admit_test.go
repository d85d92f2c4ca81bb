package config

import (
	"strings"
	"testing"
)

const controlPlaneYAML = `
cluster: home.example
node: cp-1
role: control-plane
services: [{name: api.internal, publish: "10.0.0.1:6443"}]
discovery: {listen: "10.0.0.1:7947"}
`

func TestWhatOthersCannotReachIsNotPublished(t *testing.T) {
	for _, tt := range []struct{ publish, listen, want string }{
		{"10.0.0.1:6443", "10.0.0.1:7947", ""},
		{"0.0.0.0:6443", "10.0.0.1:7947", "publish 0.0.0.0:6443: not a unicast address and port"},
		{"[::]:6443", "10.0.0.1:7947", "not a unicast address and port"},
		{"224.0.0.1:6443", "10.0.0.1:7947", "not a unicast address and port"},
		{"10.0.0.1:0", "10.0.0.1:7947", "not a unicast address and port"},
		{"[fe80::1%eth0]:6443", "10.0.0.1:7947", "not a unicast address and port"},
		{"127.0.0.1:6443", "10.0.0.1:7947", "publish 127.0.0.1:6443: other nodes would connect to their own loopback"},
		{"[::ffff:127.0.0.1]:6443", "10.0.0.1:7947", "their own loopback"},
		{"127.0.0.1:6443", "0.0.0.0:7947", "their own loopback"},
		{"127.0.0.1:6443", "127.0.0.1:7947", ""}, // a trial on one machine
	} {
		t.Run(tt.publish+" of "+tt.listen, func(t *testing.T) {
			_, err := ParseConfig([]byte(strings.NewReplacer("10.0.0.1:6443", tt.publish, "10.0.0.1:7947", tt.listen).Replace(controlPlaneYAML)))
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}
