package kopsmemberlist

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestANameIsTheTimeAndRandomBitsInBase32(t *testing.T) {
	for _, tc := range []struct {
		name   string
		at     time.Time
		random [10]byte
		want   string
	}{
		{"at the beginning of time", time.UnixMilli(0), [10]byte{}, "00000000000000000000000000"},
		{"with the time of the format's own example", time.UnixMilli(1469918176385), [10]byte{}, "01ARYZ6S410000000000000000"},
		{"with all random bits set", time.UnixMilli(0), [10]byte{255, 255, 255, 255, 255, 255, 255, 255, 255, 255}, "0000000000ZZZZZZZZZZZZZZZZ"},
		{"with one bit set at each end", time.UnixMilli(1), [10]byte{0x80, 9: 1}, "0000000001G000000000000001"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := encodeULID(tc.at, tc.random); got != tc.want {
				t.Errorf("%q, want %q", got, tc.want)
			}
		})
	}
	if a, b := newName(time.UnixMilli(5)), newName(time.UnixMilli(5)); a == b {
		t.Errorf("two names are the same: %s", a)
	}
}

func TestTheAddressInTheMachinesNetworkIsAdvertised(t *testing.T) {
	for name, tc := range map[string]struct{ all, want string }{
		"the first of IPv4":                      {"fd00::1/64 10.1.2.3/8 10.1.2.4/8", "10.1.2.3"},
		"a private one before a public one":      {"198.51.100.7/24 10.1.2.3/8", "10.1.2.3"},
		"a public one, where there is no other":  {"2001:db8::1/64 198.51.100.7/24", "198.51.100.7"},
		"the first of IPv6 if there is no other": {"fd00::1/64 fd00::2/64", "fd00::1"},
	} {
		var all []netip.Prefix
		for text := range strings.FieldsSeq(tc.all) {
			all = append(all, netip.MustParsePrefix(text))
		}
		if got := pickAddr(all); got.String() != tc.want {
			t.Errorf("%s: %v, want %s", name, got, tc.want)
		}
	}
	if got := pickAddr(nil); got.IsValid() {
		t.Errorf("without any: %v", got)
	}
}
