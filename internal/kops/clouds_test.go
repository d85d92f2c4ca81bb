package kops

import "testing"

func TestWhereKopsMarksEveryServer(t *testing.T) {
	for _, tt := range []struct {
		cloud, version, image string
		want                  bool
	}{
		{hetzner, "1.35.1", "ubuntu-24.04", true},
		{hetzner, "1.36.1", "ubuntu-24.04", true},
		{hetzner, "1.36.2", "ubuntu-24.04", false},
		{hetzner, "1.37.0", "ubuntu-24.04", false},
		{hetzner, "1.36.2", "123456", true},
		{digitalOcean, "1.35.1", "123456", false},
	} {
		if got := MarksEveryServer(tt.cloud, tt.version, tt.image); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
