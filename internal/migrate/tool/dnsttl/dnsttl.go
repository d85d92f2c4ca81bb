// Package dnsttl reads the TTL of a DNS record from the name servers of its zone.
//
// Go's resolver returns no TTL, and a caching resolver knows only what is left of it in its own cache.
package dnsttl

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// Resolver finds name servers and their addresses, as [net.Resolver] does.
type Resolver interface {
	LookupNS(ctx context.Context, name string) ([]*net.NS, error)
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Reader reads TTLs.
type Reader struct {
	// Resolver is required.
	Resolver Resolver
	// Port is the name servers' UDP port. 0: 53.
	Port uint16
}

const (
	// readTimeout bounds [Reader.Read], and serverTimeout the wait for one server. A firewall may drop the queries.
	readTimeout   = 10 * time.Second
	serverTimeout = 2 * time.Second
	// maxAliases ends a loop of CNAME records.
	maxAliases = 8
)

// Read returns the longest TTL of the records that lead from a name to a load balancer's DNS name, or to addresses. Any of those records
// may be the one that is changed.
func (r Reader) Read(ctx context.Context, name, balancer string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	var longest time.Duration
	next := absolute(name)
	for range maxAliases {
		record, err := r.readRecord(ctx, next)
		if err != nil {
			return 0, fmt.Errorf("read the TTL of %s: %w", name, err)
		}
		longest = max(longest, time.Duration(record.Header.TTL)*time.Second)

		alias, isAlias := record.Body.(*dnsmessage.CNAMEResource)
		if !isAlias {
			return longest, nil
		}
		next = absolute(alias.CNAME.String())
		if strings.TrimPrefix(next, "dualstack.") == absolute(balancer) {
			return longest, nil
		}
	}

	return 0, fmt.Errorf("read the TTL of %s: it has more than %d CNAME records in a row", name, maxAliases)
}

func absolute(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) + "." }

// readRecord returns the CNAME or A record of an absolute name. It tries the name servers of each domain above the name, the nearest
// first: for a CNAME, a resolver returns those of the alias's target.
func (r Reader) readRecord(ctx context.Context, name string) (dnsmessage.Resource, error) {
	err := errors.New("no name server was found")
	for domain := name; strings.Count(domain, ".") > 1; _, domain, _ = strings.Cut(domain, ".") {
		for _, server := range r.serversOf(ctx, domain) {
			var record dnsmessage.Resource
			record, err = query(ctx, server, name)
			if err == nil {
				return record, nil
			}
		}
	}

	return dnsmessage.Resource{}, err
}

// serversOf returns one address of each name server of a domain; none if it is no zone, or if they cannot be looked up.
func (r Reader) serversOf(ctx context.Context, domain string) (all []netip.AddrPort) {
	port := r.Port
	if port == 0 {
		port = 53
	}

	servers, _ := r.Resolver.LookupNS(ctx, domain)
	for _, server := range servers {
		addrs, _ := r.Resolver.LookupNetIP(ctx, "ip", server.Host) // sorted by what this machine can reach
		if len(addrs) > 0 {
			all = append(all, netip.AddrPortFrom(addrs[0].Unmap(), port))
		}
	}

	return all
}

// query asks one server for the record of a name. It accepts only an authoritative answer, since some networks send all queries to a cache.
func query(ctx context.Context, server netip.AddrPort, name string) (dnsmessage.Resource, error) {
	asked, err := dnsmessage.NewName(name)
	if err != nil {
		return dnsmessage.Resource{}, err
	}

	answer, err := exchange(ctx, server, dnsmessage.Message{
		ID:        uint16(rand.Uint32()),
		Questions: []dnsmessage.Question{{Name: asked, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}},
	})
	if err != nil {
		return dnsmessage.Resource{}, err
	}

	for _, record := range answer.Answers {
		leadsOn := record.Header.Type == dnsmessage.TypeA || record.Header.Type == dnsmessage.TypeCNAME
		if answer.Authoritative && leadsOn && absolute(record.Header.Name.String()) == name {
			return record, nil
		}
	}

	return dnsmessage.Resource{}, fmt.Errorf("%s has no authoritative record of %s", server.Addr(), name)
}

func exchange(ctx context.Context, server netip.AddrPort, question dnsmessage.Message) (answer dnsmessage.Message, _ error) {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()

	packet, err := question.Pack()
	if err != nil {
		return answer, err
	}

	conn, err := new(net.Dialer).DialContext(ctx, "udp", server.String())
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	if _, err := conn.Write(packet); err != nil {
		return answer, err
	}

	const maxSize = 512 // of an answer over UDP (RFC 1035, section 4.2.1)
	packet = make([]byte, maxSize)
	n, err := conn.Read(packet)
	if err != nil {
		return answer, fmt.Errorf("%s does not answer", server.Addr())
	}
	if answer.Unpack(packet[:n]) != nil || answer.ID != question.ID {
		return answer, fmt.Errorf("%s has sent an invalid answer", server.Addr())
	}

	return answer, nil
}
