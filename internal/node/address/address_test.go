package address

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/testing/addresstest"
)

var (
	floatingIP, router = netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("10.0.0.1")
	lower, me, higher  = mac{2, 5: 1}, mac{2, 5: 2}, mac{2, 5: 3}
	here               = subnet{net.Interface{Name: "eth0", HardwareAddr: me[:]}, netip.MustParsePrefix("10.0.0.2/24")}
)

func addrs(text string) (all []netip.Addr) {
	for a := range strings.FieldsSeq(text) {
		all = append(all, netip.MustParseAddr(a))
	}
	return all
}

func TestAnInvalidFloatingIPIsRefused(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"no floating IP given":              func(c *Config) { c.Addresses = nil },
		"not a valid server address":        func(c *Config) { c.Addresses = addrs("127.0.0.1") },
		"must be IPv4":                      func(c *Config) { c.On, c.Addresses = AWS, addrs("fd00::1") },
		"want aws or link":                  func(c *Config) { c.On = "" },
		"apply only to --on link":           func(c *Config) { c.On = AWS },
		"no witness":                        func(c *Config) { c.Witnesses = nil },
		"listed twice":                      func(c *Config) { c.Witnesses = addrs("10.0.0.1 10.0.0.1") },
		"want whole seconds":                func(c *Config) { c.Lease = 2500 * time.Millisecond },
		"own address on eth0":               func(c *Config) { c.Addresses = addrs("10.0.0.2") },
		"pass only one of them":             func(c *Config) { c.Addresses = addrs("10.0.0.8 10.0.0.9") },
		"none of [10.0.1.9] is in a subnet": func(c *Config) { c.Addresses = addrs("10.0.1.9") },
	} {
		c := Config{Addresses: []netip.Addr{floatingIP}, On: Link, Port: 443, Witnesses: []netip.Addr{router}}
		change(&c)
		err := c.validate()
		if err == nil {
			_, err = chooseBinding([]subnet{here}, c.Addresses)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if p, err := chooseBinding([]subnet{here}, addrs("10.0.1.9 10.0.0.9 10.0.2.9")); err != nil || p.addr != floatingIP {
		t.Errorf("of one address in each subnet: %v, %v", p.addr, err)
	}
}

// echo is a link on which the same is heard in each round.
type echo struct {
	io.Closer
	packets []packet
	next    int
}

func (*echo) send(packet) error { return nil }

func (e *echo) receive(until time.Time) (packet, error) {
	if e.next++; e.next <= len(e.packets) {
		return e.packets[e.next-1], nil
	}
	e.next = 0
	time.Sleep(time.Until(until))
	return packet{}, os.ErrDeadlineExceeded
}

func TestOnALinkTheAddressIsTakenOnceAnyLeaseHasEnded(t *testing.T) {
	witness := packet{higher, announcePacket(higher, router).data}
	const patient, never = defaultLease + leaseMargin + roundInterval, 0
	for _, tt := range []struct {
		name, witnesses string
		heard           []packet
		has             bool
		stall, after    time.Duration
	}{
		{name: "nobody has it", witnesses: "10.0.0.1", heard: []packet{witness}, after: patient},
		{name: "a restarted holder goes on", witnesses: "10.0.0.1", heard: []packet{witness}, has: true, after: roundInterval},
		{name: "a holder that is cut off does not renew", witnesses: "10.0.0.1", has: true, after: never},
		{name: "half of the witnesses", witnesses: "10.0.0.1 10.0.0.3", heard: []packet{witness, witness}, after: never},
		{name: "two of three, itself included", witnesses: "10.0.0.1 10.0.0.2 10.0.0.3", heard: []packet{witness}, after: patient},
		{name: "another has it, too", witnesses: "10.0.0.1", heard: []packet{witness, {higher, announcePacket(higher, floatingIP).data}}, has: true, after: never},
		{name: "a rival comes first", witnesses: "10.0.0.1", heard: []packet{witness, {lower, probePacket(lower, floatingIP).data}}, after: never},
		{name: "a rival comes second", witnesses: "10.0.0.1", heard: []packet{witness, {higher, probePacket(higher, floatingIP).data}}, after: patient},
		{name: "it stands still again and again", witnesses: "10.0.0.1", heard: []packet{witness}, stall: defaultLease, after: never},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &link{binding: binding{here, floatingIP}, wire: &echo{packets: tt.heard}, witnesses: addrs(tt.witnesses), lease: defaultLease}
			var after time.Duration
			for began, n := time.Now(), 0; after == 0 && n < 100; n++ {
				if c, err := l.claim(t.Context(), tt.has, health{readiness: ready}); c.owned && err == nil {
					after = time.Since(began)
				}
				time.Sleep(tt.stall)
			}
			if after != tt.after {
				t.Errorf("%s: taken after %v, want %v", tt.name, after, tt.after)
			}
		})
	}
}

func TestOnALinkTheAddressFollowsAReadyServer(t *testing.T) {
	witness, contender := packet{higher, announcePacket(higher, router).data}, packet{higher, probePacket(higher, floatingIP).data}
	for _, tt := range []struct {
		name      string
		server    readiness
		has, owns bool
		heard     []packet
	}{
		{"a server that is not ready does not take it", notReady, false, false, []packet{witness}},
		{"nor does an unchecked one", unchecked, false, false, []packet{witness}},
		{"an owner that is not ready yields to a ready node", notReady, true, false, []packet{witness, contender}},
		{"and keeps it while there is none", notReady, true, true, []packet{witness}},
		{"a restarted owner keeps it before its first verdict", unchecked, true, true, []packet{witness, contender}},
		{"an owner that is down gives it up", down, true, false, []packet{witness}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &link{binding: binding{here, floatingIP}, wire: &echo{packets: tt.heard}, witnesses: []netip.Addr{router}, lease: defaultLease}
			var c claim
			for range 100 {
				c, _ = l.claim(t.Context(), tt.has, health{readiness: tt.server})
			}
			if c.owned != tt.owns {
				t.Errorf("%s: %+v", tt.name, c)
			}
		})
	}
}

func TestOnAWSTheAddressFollowsAReadyServer(t *testing.T) {
	for _, tt := range []struct {
		own, owner readiness
		takes      bool
	}{{ready, down, true}, {ready, notReady, true}, {ready, unchecked, false}, {ready, ready, false}, {notReady, down, false}, {unchecked, down, false}} {
		ec2 := &taken{}
		v := &vpc{addr: floatingIP, ec2: ec2, checkOwner: func(context.Context) health { return health{readiness: tt.owner} }}
		v.claim(t.Context(), false, health{readiness: tt.own})
		if takes := ec2.calls > 0; takes != tt.takes {
			t.Errorf("%+v: takes it: %v", tt, takes)
		}
	}
}

// taken is a VPC in which another node keeps the address. It notes when it was asked to reassign it.
type taken struct {
	calls      int
	reassigned []time.Time
}

func (*taken) isAssigned(context.Context, netip.Addr) (bool, error) { return false, nil }

func (v *taken) assign(_ context.Context, _ netip.Addr, reassign bool) error {
	if v.calls++; !reassign {
		return errors.New("in use")
	}
	v.reassigned = append(v.reassigned, time.Now())
	return nil
}

func TestNodesThatCannotSeeEachOtherDoNotTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ec2, began := &taken{}, time.Now()
		v := &vpc{addr: floatingIP, ec2: ec2, checkOwner: func(context.Context) health { return health{readiness: down} }}
		for ; time.Since(began) < 2*reassignBackoff; time.Sleep(roundInterval) {
			v.claim(t.Context(), false, health{readiness: ready})
		}
		if want := []time.Time{began, began.Add(reassignBackoff)}; !slices.EqualFunc(ec2.reassigned, want, time.Time.Equal) || ec2.calls != int(2*reassignBackoff/assignInterval) {
			t.Errorf("%d calls, reassigned at %v, want %v", ec2.calls, ec2.reassigned, want)
		}
	})
}

func instanceAt(t *testing.T, h http.Handler) *instance {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return newEC2InstanceClient(Config{MetadataURL: server.URL, EC2URL: server.URL}, me[:])
}

func TestTheCallIsSignedAsTheSDKSignsIt(t *testing.T) {
	var cloud addresstest.VPC
	a, b := instanceAt(t, cloud.Instance("eni-a", "10.0.0.2")), instanceAt(t, cloud.Instance("eni-b", "10.0.0.3"))
	if err := a.assign(t.Context(), floatingIP, false); err != nil {
		t.Fatal(err)
	}
	const want = "ec2:AssignPrivateIpAddresses on eni-b as masters: status 400, InvalidParameterValue"
	if err := b.assign(t.Context(), floatingIP, false); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	for i, want := range map[*instance]bool{a: true, b: false} {
		if got, err := i.isAssigned(t.Context(), floatingIP); got != want || err != nil {
			t.Errorf("assigned: %v, %v; want %v", got, err, want)
		}
	}
}

func TestMetadataThatMakesNoSenseDecidesNothing(t *testing.T) {
	for _, text := range []string{"", " \n", "<html>"} {
		i := instanceAt(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) }))
		if c, err := (&vpc{addr: floatingIP, ec2: i}).claim(t.Context(), true, health{readiness: ready}); err == nil {
			t.Errorf("%q: %+v", text, c)
		}
	}
}

func FuzzDescription(f *testing.F) {
	for _, a := range addrs("10.0.0.9 fd00::9") {
		f.Add(probePacket(me, a).data)
		f.Add(announcePacket(me, a).data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if has, wants := parsePacket(data); has.IsValid() && wants.IsValid() {
			t.Errorf("has %s and wants %s", has, wants)
		}
	})
}
