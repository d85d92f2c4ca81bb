package kops

import "testing"

func TestWhichCloudControllerWritesNoRoutes(t *testing.T) {
	const official = "registry.k8s.io/provider-aws/cloud-controller-manager"

	for _, tt := range []struct {
		image, version string
		kubernetes     int
		want           bool
	}{
		{"", "1.34.0", 34, true},
		{"", "1.35.2", 34, true},
		{"", "1.35", 35, true},
		{"", "1.36.1", 36, true},
		{"", "1.35.2", 33, false},
		{"", "1.36.2", 34, false},
		{"", "1.36", 34, false},
		{"", "1.37.0", 35, false},
		{"", "", 34, false},
		{FixedCloudController, "1.35.2", 34, false},
		{official + ":v1.33.4", "1.35.2", 34, false},
		{official + ":v1.34.4", "1.35.2", 34, false},
		{official + ":v1.35.3", "1.35.2", 35, false},
		{official + ":v1.37.0", "1.35.2", 35, false},
		{official + ":v1.34.0-patched", "1.35.2", 34, false},
		{official + "@sha256:0123", "1.35.2", 34, false},
		{official + ":v1.34.3", "1.36.2", 33, true},
		{official + ":v1.35.1", "1.36.2", 35, true},
		{"mirror.example.com:5000/cloud-controller-manager:v1.36.0@sha256:0123", "1.36.2", 36, true},
	} {
		if got := WritesNoRoutes(tt.image, tt.version, tt.kubernetes); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
}
