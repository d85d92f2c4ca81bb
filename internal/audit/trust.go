package audit

import (
	"cmp"
	"crypto/x509"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// certificate evaluates whether kops-controller's certificate has the name that the
// node verifies.
func (c *chain) certificate() {
	if !c.usesController() || len(c.boot.Servers) == 0 {
		if !c.controlPlane() {
			c.add(LinkHandshake, Unseen, "the exchange with the overlay and kops-controller happens inside the network")
		}
		return
	}
	u, err := url.Parse(c.boot.Servers[0])
	if err != nil {
		return // the endpoints are broken already
	}
	if c.boot.CA == "" && c.boot.CAHash == "" {
		c.add(LinkCertificate, Broken, "the boot configuration carries no CA, so that no certificate can be trusted")
		return
	}
	want := c.boot.TLSServerName
	if want == "" {
		want = u.Hostname()
	}
	if at, ok := c.probedAt(u); ok {
		c.served(at, want)
		return
	}
	// It is issued for one name (kOps 1.36.2, nodeup/pkg/model/kops_controller.go).
	if own := "kops-controller.internal." + c.in.Spec.Name; c.boot.TLSServerName != "" && !strings.EqualFold(want, own) {
		c.add(LinkCertificate, Broken, "kOps issues kops-controller's certificate for %s, and the node checks %s", own, want)
		return
	}
	if _, isAddr := serverAddr(c.boot.Servers[0]); isAddr && c.boot.TLSServerName == "" {
		c.bareAddress(want)
		return
	}
	c.add(LinkCertificate, Unseen, "whether %s serves a certificate for %s is seen inside the network only", u.Host, want)
}

// served evaluates a certificate that a probe has read, as the node would.
func (c *chain) served(at, want string) {
	names, leaf := c.in.Probes.TLSNames[at], c.in.Probes.Leaves[at]
	switch now := c.in.Now; {
	case !slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(strings.TrimSuffix(n, "."), want) }):
		c.add(LinkCertificate, Broken, "%s carries %s, and the node checks %s", at, strings.Join(names, ", "), want)
	case leaf != nil && now.After(leaf.NotAfter):
		c.add(LinkCertificate, Broken, "that of %s expired at %s; a control-plane node gets a new one when it is replaced", at, leaf.NotAfter.UTC().Format(time.RFC3339))
	case leaf != nil && now.Before(leaf.NotBefore):
		c.add(LinkCertificate, Broken, "that of %s is not valid before %s: the control plane's clock is wrong, or this machine's", at, leaf.NotBefore.UTC().Format(time.RFC3339))
	case leaf != nil && c.boot.CA != "" && !issuedBy(leaf, c.boot.CA, now):
		c.add(LinkCertificate, Broken, "that of %s is of no valid CA that the boot configuration carries", at)
	default:
		c.add(LinkCertificate, Holds, "%s carries %s", at, want)
	}
}

// issuedBy reports whether a client that trusts the CAs of a PEM text accepts a certificate.
func issuedBy(leaf *x509.Certificate, cas string, now time.Time) bool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(cas))
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now})
	return err == nil
}

// probedAt returns the HOST:PORT at which a server's certificate was read, if it was.
func (c *chain) probedAt(u *url.URL) (at string, ok bool) {
	if c.in.Probes == nil {
		return "", false
	}
	hosts := []string{u.Hostname()}
	// From outside, a load balancer may be reachable by its name only.
	addr, err := netip.ParseAddr(u.Hostname())
	for _, lb := range c.in.Cloud.LoadBalancers {
		if err == nil && lb.DNSName != "" && slices.Contains(lb.Addresses, addr) {
			hosts = append(hosts, lb.DNSName)
		}
	}
	for _, host := range hosts {
		at = net.JoinHostPort(host, cmp.Or(u.Port(), strconv.Itoa(portAPI)))
		if _, ok := c.in.Probes.TLSNames[at]; ok {
			return at, true
		}
	}
	return "", false
}

// bareAddress evaluates the certificate for a node that verifies an address. kOps up
// to 1.35 gives workers addresses without a server name, and relies on certificates
// that contain the addresses. A 1.36 control plane is not told its load balancer's
// addresses on AWS, Azure, GCE and OpenStack, so its certificates lack them.
func (c *chain) bareAddress(want string) {
	without := slices.Contains([]cluster.Cloud{cluster.AWS, cluster.Azure, cluster.GCE, cluster.OpenStack}, c.in.Spec.Cloud)
	var generations []cloud.Generation // of control-plane instances, where the template is of 1.36
	for _, g := range c.in.Cloud.Groups {
		if g.Role != cluster.RoleControlPlane || g.Template.Boot == nil {
			continue
		}
		r, err := cluster.ParseRelease(g.Template.Boot.KopsVersion)
		if err == nil && r >= cluster.Release136 {
			for _, i := range g.Living() {
				generations = append(generations, i.Generation)
			}
		}
	}
	switch {
	case without && slices.Contains(generations, cloud.GenerationNew):
		c.add(LinkCertificate, Broken, "the node checks the address %s itself, and certificates of a kOps 1.36 control plane carry no addresses", want)
		return
	case without && slices.Contains(generations, cloud.GenerationUnknown):
		c.add(LinkCertificate, Undecided, "the node checks the address %s itself, and nothing says whether the control plane is that of kOps 1.36 yet, whose certificates carry no addresses", want)
		return
	}
	c.add(LinkCertificate, Unseen, "whether the certificate carries the address %s is seen inside the network only", want)
}

// permissions evaluates whether the node has the permissions that its boot path needs.
func (c *chain) permissions() {
	name := c.group.Template.Permissions
	role, ok := c.in.role(name)
	switch {
	case c.group.Role == cluster.RoleAPIServer:
		c.add(LinkPermissions, Unseen, "what a node of role %s needs of the cloud is not known to muster", cluster.RoleAPIServer)
		return
	case c.controlPlane() && c.in.Spec.Cloud != cluster.AWS:
		c.add(LinkPermissions, Unseen, "what a control-plane node needs of %s is not known to muster", c.in.Spec.Cloud)
		return
	case c.in.Spec.Cloud != cluster.AWS:
		c.otherPermissions(role, ok)
		return
	}
	if !ok {
		c.noRole(name)
		return
	}
	why, missing := c.in.gap(cloud.GapPermissions, name)
	if missing && len(role.Policies) == 0 {
		c.add(LinkPermissions, Undecided, "%s: %s", name, why)
		return
	}
	held, err := iam.PoliciesOf(role)
	if err != nil {
		c.add(LinkPermissions, Undecided, "%v", err)
		return
	}
	var granted, open []string
	for _, n := range iam.Needs(c.terms(held)) {
		if !n.Boot || c.live && n.Caller == "nodeup" {
			continue
		}
		switch policy.Prove([]policy.Policy{iam.PolicyOf([]iam.Need{n})}, held).Verdict {
		case policy.Subset:
			granted = append(granted, n.Actions...)
		case policy.NotSubset:
			if len(role.Managed) == 0 && !missing {
				c.add(LinkPermissions, Broken, "%s does not allow %s: %s %s", name, strings.Join(n.Actions, ", "), n.Caller, n.Why)
				return
			}
			open = append(open, n.Actions...)
		default:
			open = append(open, n.Actions...)
		}
	}
	switch {
	case len(open) > 0:
		c.add(LinkPermissions, Undecided, "%s: whether it allows %s depends on what was not read", name, strings.Join(open, ", "))
	case len(granted) == 0:
		c.add(LinkPermissions, Holds, "none is needed")
	default:
		c.add(LinkPermissions, Holds, "%s allows %s", name, strings.Join(granted, ", "))
	}
}

// noRole adds the link for a role that was not read.
func (c *chain) noRole(name string) {
	if why, absent := c.in.absent(cloud.GapPermissions, name); absent && c.in.Spec.Cloud == cluster.AWS {
		c.add(LinkPermissions, Broken, "instance profile %s: %s", name, why)
		return
	}
	why, missing := c.in.gap(cloud.GapPermissions, name)
	if !missing {
		why = "the template names no role that was read"
	}
	c.add(LinkPermissions, Undecided, "%s", why)
}

// terms returns the terms of the boot path, which may be older than the topology.
func (c *chain) terms(held []policy.Policy) iam.Terms {
	release, _ := c.in.release()
	if r, err := cluster.ParseRelease(c.boot.KopsVersion); err == nil {
		release = r
	}
	t := iam.Terms{
		Role: cluster.RoleNode, Topology: cluster.None, Release: release,
		Cluster: c.in.Spec.Name, Partition: iam.PartitionOf(held),
		State: c.boot.StateStore(), Spec: c.in.Manifest.Permissions,
	}
	t.Spec.ServiceAccounts = true // no node waits for add-ons to join
	if c.controlPlane() {
		t.Role = cluster.RoleControlPlane
	} else if c.path == cloud.BootGossip {
		t.Topology = cluster.Gossip
	}
	return t
}

// otherPermissions evaluates what gossiping workers need on clouds other than AWS,
// and kOps 1.36 removes.
func (c *chain) otherPermissions(role cloud.Role, known bool) {
	switch {
	case c.path != cloud.BootGossip:
		c.add(LinkPermissions, Holds, "none is needed to reach kops-controller")
	case c.in.Spec.Cloud == cluster.GCE || c.in.Spec.Cloud == cluster.Azure:
		if !known {
			c.noRole(c.group.Template.Permissions)
			return
		}
		c.bindings(role)
	default:
		c.credentials()
	}
}

// bindings evaluates the roles bound for gossiping workers on GCE and Azure.
func (c *chain) bindings(role cloud.Role) {
	if len(role.Bindings) == 0 {
		c.add(LinkPermissions, Broken, "nothing is bound for the workers, and gossip needs to list instances and read the state store")
		return
	}
	all := strings.Join(role.Bindings, ", ")
	held, err := iam.CompareRole(c.in.Spec.Cloud, role, c.terms(nil))
	if err != nil {
		c.add(LinkPermissions, Undecided, "%v", err)
		return
	}
	if !slices.ContainsFunc(held.Holdings, func(h iam.Holding) bool { return h.Caller == "protokube" }) {
		c.add(LinkPermissions, Undecided, "whether gossip can list instances by %s is not known", all)
		return
	}
	c.add(LinkPermissions, Holds, "%s", all)
}

// seedCredentials are the prefixes of the environment variables with which protokube
// lists servers. kOps never sets them for workers on DigitalOcean.
var seedCredentials = map[cluster.Cloud]string{
	cluster.DigitalOcean: "DIGITALOCEAN_", cluster.Hetzner: "HCLOUD_", cluster.OpenStack: "OS_", cluster.Scaleway: "SCW_",
}

// credentials evaluates the secrets in the user-data of gossiping workers.
func (c *chain) credentials() {
	prefix := seedCredentials[c.in.Spec.Cloud]
	if !slices.ContainsFunc(c.boot.Credentials, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
		c.add(LinkPermissions, Broken, "the user-data carries no credentials of the cloud, and gossip needs them to list servers")
		return
	}
	c.add(LinkPermissions, Holds, "credentials in the user-data: %s", strings.Join(c.boot.Credentials, ", "))
}
