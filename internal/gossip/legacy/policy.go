package legacy

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// MaxAhead is how far a version may be ahead of the reader's clock. A record beyond it is refused until its time has come.
// Synchronised machines are off by far less, but writers that increment an existing version, as ours do, get ahead by a
// second with each write.
const MaxAhead = 5 * time.Minute

// maxAddrs bounds the addresses accepted from one record: nobody needs more, and they all end up in a file that every
// program on the node reads.
const maxAddrs = 64

// maxExtraNames bounds the names that are accepted because of Policy.Domain: anybody can make up names, and they all
// end up in the hosts file.
const maxExtraNames = 256

// Policy decides which records of a legacy state are accepted. The meshes do not authenticate writers, so it checks
// what can be checked from outside: the name, the addresses, the version. The zero value accepts no record.
type Policy struct {
	// Names are the fully qualified names that are accepted, in any case, with or without trailing dot; all others
	// are refused. In a state, names must be in lower case without the dot: otherwise two keys would compete for one
	// name.
	Names []string
	// Domain also accepts up to maxExtraNames other names below this domain: dns-controller publishes one for each
	// annotated Service. Empty accepts none.
	Domain string
	// Networks must contain an address for it to be accepted.
	Networks []netip.Prefix
}

// PrivateNetworks returns the default networks of a cluster: RFC 1918, RFC 6598 and unique local addresses.
func PrivateNetworks() []netip.Prefix {
	return []netip.Prefix{
		netip.MustParsePrefix("10.0.0.0/8"),
		netip.MustParsePrefix("172.16.0.0/12"),
		netip.MustParsePrefix("192.168.0.0/16"),
		netip.MustParsePrefix("100.64.0.0/10"),
		netip.MustParsePrefix("fc00::/7"),
	}
}

// AcceptedAddrs is the accepted addresses of one key.
type AcceptedAddrs struct {
	Addrs   []netip.Addr // at least one, sorted
	Version uint64
}

// LastGood has the last accepted addresses of each key. They outlive the records: after a withdrawal or an invalid
// value they stay until something acceptable arrives.
type LastGood map[Key]AcceptedAddrs

// Hosts returns the addresses by name, both families together, sorted.
func (b LastGood) Hosts() map[string][]netip.Addr {
	hosts := make(map[string][]netip.Addr)
	for k, g := range b {
		hosts[k.Name] = append(hosts[k.Name], g.Addrs...)
	}
	for name := range hosts {
		slices.SortFunc(hosts[name], netip.Addr.Compare)
		hosts[name] = slices.Compact(hosts[name])
	}
	return hosts
}

// Verdict is the decision about one record.
type Verdict struct {
	Key      string       // as in the state
	Name     string       // empty if the key does not parse
	Type     string       // empty if the key does not parse
	Addrs    []netip.Addr // the accepted addresses of the record
	Version  uint64
	Accepted bool
	Why      string // why it was refused, or what was left out of an accepted record
	Kept     bool   // refused, and an earlier good value stays
}

// Evaluate decides about every record of a state. It returns the verdicts in the order of entries, and previous
// updated with the accepted addresses. Names that the policy does not allow are dropped; keys that are no longer in the
// state are kept. The arguments are not changed.
func (p Policy) Evaluate(previous LastGood, entries []Entry, now time.Time) ([]Verdict, LastGood) {
	allowed := make(map[string]bool, len(p.Names))
	for _, n := range p.Names {
		allowed[normalizeDNSName(n)] = true
	}
	current := maps.Clone(previous)
	if current == nil {
		current = make(LastGood)
	}
	maps.DeleteFunc(current, func(k Key, _ AcceptedAddrs) bool { return !allowed[k.Name] && !p.isInDomain(k.Name) })
	others := make(map[string]bool)
	for k := range current {
		if !allowed[k.Name] {
			others[k.Name] = true
		}
	}
	verdicts := make([]Verdict, 0, len(entries))
	for _, e := range entries {
		v := p.evaluate(allowed, e, now)
		k := Key{Zone: Zone, Type: v.Type, Name: v.Name}
		if v.Accepted && len(v.Addrs) > 0 && !allowed[v.Name] {
			if !others[v.Name] && len(others) >= maxExtraNames && !evictWithdrawnNames(current, others, entries) {
				v.Accepted, v.Addrs, v.Why = false, nil, fmt.Sprintf("more than %d names in addition to the cluster's own", maxExtraNames)
			} else {
				others[v.Name] = true
			}
		}
		switch {
		case v.Accepted && len(v.Addrs) > 0:
			current[k] = AcceptedAddrs{Addrs: v.Addrs, Version: e.Version}
		case !v.Accepted:
			_, v.Kept = current[k]
		}
		verdicts = append(verdicts, v)
	}
	return verdicts, current
}

// evictWithdrawnNames drops the names among others that no longer have a record, and reports whether there were any. It
// is called only at the limit.
func evictWithdrawnNames(current LastGood, others map[string]bool, entries []Entry) bool {
	live := make(map[string]bool, len(entries))
	for _, e := range entries {
		if k, err := ParseKey(e.Key); err == nil && !e.Tombstone {
			live[k.Name] = true
		}
	}
	dropped := maps.Clone(others)
	maps.DeleteFunc(dropped, func(name string, _ bool) bool { return live[name] })
	maps.DeleteFunc(others, func(name string, _ bool) bool { return dropped[name] })
	maps.DeleteFunc(current, func(k Key, _ AcceptedAddrs) bool { return dropped[k.Name] })
	return len(dropped) > 0
}

// evaluate decides whether one gossip record is accepted. allowed is the set of p.Names, normalized.
func (p Policy) evaluate(allowed map[string]bool, e Entry, now time.Time) Verdict {
	v := Verdict{Key: e.Key, Version: e.Version}
	k, err := ParseKey(e.Key)
	if err != nil {
		v.Why = err.Error()
		return v
	}
	v.Name, v.Type = k.Name, k.Type
	var rejected []string
	switch {
	case e.Key == MarkerKey && e.Value == MarkerValue && !e.Tombstone:
		v.Accepted = true
		v.Why = "zone marker"
	case k.Zone != Zone:
		v.Why = fmt.Sprintf("zone %q: only %q is used", k.Zone, Zone)
	case k.Type != TypeA && k.Type != TypeAAAA:
		v.Why = fmt.Sprintf("type %q is not an address record", k.Type)
	case !allowed[v.Name] && !p.isInDomain(v.Name):
		v.Why = "name does not belong to the cluster"
	case e.Version > uint64(max(now.Add(MaxAhead).Unix(), 0)):
		v.Why = describeFutureVersion(e.Version, now, MaxAhead)
	case e.Tombstone:
		v.Why = "withdrawn"
	case e.Value == "":
		v.Why = "empty"
	default:
		v.Addrs, rejected = p.filterAddrs(k.Type, e.Value)
		v.Accepted = len(v.Addrs) > 0
		v.Why = strings.Join(rejected, "; ")
	}
	return v
}

// isInDomain reports whether name is a valid lower-case host name below p.Domain. A single invalid name would make
// writing the hosts file fail.
func (p Policy) isInDomain(name string) bool {
	rest, below := strings.CutSuffix(name, "."+normalizeDNSName(p.Domain))
	if p.Domain == "" || !below || len(name) > 253 {
		return false
	}
	for label := range strings.SplitSeq(rest, ".") {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' ||
			strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return true
}

// describeFutureVersion returns the reason for rejecting a record whose version is more than bound ahead of now.
func describeFutureVersion(version uint64, now time.Time, bound time.Duration) string {
	// Beyond a century it is no clock reading, but meant to win for ever.
	if version > uint64(now.Unix())+100*365*24*3600 {
		return fmt.Sprintf("version %d is not a plausible timestamp, so no writer could replace it", version)
	}
	by := time.Unix(int64(version), 0).Sub(now).Truncate(time.Second)
	return fmt.Sprintf("version is %s in the future; the limit is %s", humanize.Duration(by), humanize.Duration(bound))
}

// filterAddrs returns the accepted addresses in value and why the others are rejected. A record with one bad address
// still serves with the others: otherwise one stray annotation could remove the API server from the hosts file.
func (p Policy) filterAddrs(recordType, value string) (good []netip.Addr, rejected []string) {
	// A longer value is not a list of servers.
	const maxText = maxAddrs * 46
	if len(value) > maxText {
		return nil, []string{fmt.Sprintf("value of %d bytes; at most %d", len(value), maxText)}
	}
	for text := range strings.SplitSeq(value, ",") {
		a, err := netip.ParseAddr(text)
		switch {
		case err != nil || a.Zone() != "":
			rejected = append(rejected, fmt.Sprintf("%q is not an address", text))
		case a.Is4In6() || a.Is4() != (recordType == TypeA):
			rejected = append(rejected, fmt.Sprintf("%s does not match type %s", a, recordType))
		case a.IsUnspecified() || a.IsMulticast() || !p.inNetworks(a):
			rejected = append(rejected, fmt.Sprintf("%s is outside the cluster's networks", a))
		case len(good) == maxAddrs:
			return good, append(rejected, fmt.Sprintf("more than %d addresses", maxAddrs))
		default:
			good = append(good, a)
		}
	}
	slices.SortFunc(good, netip.Addr.Compare)
	return slices.Compact(good), rejected
}

func (p Policy) inNetworks(a netip.Addr) bool {
	return slices.ContainsFunc(p.Networks, func(n netip.Prefix) bool { return n.Contains(a) })
}
