//go:build linux

package aws

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// serveDNS is the VPC's resolver.
func (c *Cloud) serveDNS(conn net.PacketConn) error {
	for packet := make([]byte, 1500); ; {
		n, client, err := conn.ReadFrom(packet)
		if err != nil {
			return err
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		question := m.Questions[0]
		addrs := c.resolve(strings.ToLower(strings.TrimSuffix(question.Name.String(), ".")))
		m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
		if len(addrs) == 0 {
			m.RCode = dnsmessage.RCodeNameError
		}
		for _, addr := range addrs {
			if question.Type == dnsmessage.TypeA {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class, TTL: 60}, Body: &dnsmessage.AResource{A: addr.As4()},
				})
			}
		}
		if answer, err := m.Pack(); err == nil {
			_, _ = conn.WriteTo(answer, client) // the client asks again
		}
	}
}

func (c *Cloud) resolve(name string) []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	if addrs := c.balancers.resolve(name); addrs != nil {
		return addrs
	}
	if isEndpoint(name) || slices.Contains(c.InternetHosts, name) {
		return []netip.Addr{Services}
	}
	return nil
}
