package kops

import "testing"

func TestCNIRestartBatches(t *testing.T) {
	for _, c := range []struct {
		networking string
		from, to   string
		want       int
	}{
		{"calico", "1.34.3", "1.36.2", 103},
		{"calico", "1.35.1", "1.36.2", 0},
		{"calico", "1.35.1", "1.36.3", 103},
		{"calico", "1.36.2", "1.37.0", 103},
		{"calico", "1.36.3", "1.37.0", 0},
		{"flannel", "1.36.3", "1.37.0", 103},
		{"kuberouter", "1.35.1", "1.36.2", 103},
		{"kuberouter", "1.36.2", "1.36.3", 0},
		{"amazonvpc", "1.35.1", "1.36.2", 10},
		{"cilium", "1.34.3", "1.37.0", 0},
	} {
		if got := CNIRestartBatches(c.networking, c.from, c.to, 103); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
