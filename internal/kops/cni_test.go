package kops

import "testing"

func TestCNIRestartBatches(t *testing.T) {
	for _, c := range []struct {
		networking string
		from, to   Release
		want       int
	}{
		{"calico", Release134, Release136, 103},
		{"calico", Release135, Release136, 0},
		{"calico", Release135, Release137, 103},
		{"kuberouter", Release135, Release136, 103},
		{"kuberouter", Release136, Release136, 0},
		{"amazonvpc", Release135, Release136, 10},
		{"cilium", Release134, Release137, 0},
	} {
		if got := CNIRestartBatches(c.networking, c.from, c.to, 103); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
