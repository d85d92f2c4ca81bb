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
	"github.com/muster-dev/muster/internal/kops"
)

// certificate evaluates whether kops-controller's certificate has the name that the
// node verifies.
func (c *chain) certificate() {
	if !c.usesController() || len(c.boot.Servers) == 0 {
		if !c.controlPlane() {
			c.add(LinkHandshake, Unseen, "gossip and kops-controller can be checked only from inside the cluster's network")
		}
		return
	}
	u, err := url.Parse(c.boot.Servers[0])
	if err != nil {
		return // the endpoints are broken already
	}
	if c.boot.CA == "" && c.boot.CAHash == "" {
		c.add(LinkCertificate, Broken, "the user data has no CA certificate, so the node cannot verify kops-controller")
		return
	}
	want := cmp.Or(c.boot.TLSServerName, u.Hostname())
	if at, ok := c.probedAt(u); ok {
		c.served(at, want)
		return
	}
	// It is issued for one name (kOps 1.36.2, nodeup/pkg/model/kops_controller.go).
	if own := kops.ControllerPrefix + c.in.Spec.Name; c.boot.TLSServerName != "" && !strings.EqualFold(want, own) {
		c.add(LinkCertificate, Broken, "kOps issues kops-controller's certificate for %s, but the node expects %s", own, want)
		return
	}
	if _, isAddr := serverAddr(c.boot.Servers[0]); isAddr && c.boot.TLSServerName == "" {
		c.bareAddress(want)
		return
	}
	c.add(LinkCertificate, Unseen, "whether %s serves a certificate for %s can be checked only from inside the cluster's network", u.Host, want)
}

// served evaluates a certificate that a probe has read, as the node would.
func (c *chain) served(at, want string) {
	names, leaf := c.in.Probes.TLSNames[at], c.in.Probes.Leaves[at]
	switch now := c.in.Now; {
	case !slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(strings.TrimSuffix(n, "."), want) }):
		c.add(LinkCertificate, Broken, "the certificate of %s is for %s, but the node expects %s", at, strings.Join(names, ", "), want)
	case leaf != nil && now.After(leaf.NotAfter):
		c.add(LinkCertificate, Broken, "the certificate of %s expired at %s; a control-plane node gets a new one when it is replaced", at, leaf.NotAfter.UTC().Format(time.RFC3339))
	case leaf != nil && now.Before(leaf.NotBefore):
		c.add(LinkCertificate, Broken, "the certificate of %s is not valid before %s; check the clocks of the control plane and of this machine", at, leaf.NotBefore.UTC().Format(time.RFC3339))
	case leaf != nil && c.boot.CA != "" && !issuedBy(leaf, c.boot.CA, now):
		c.add(LinkCertificate, Broken, "the certificate of %s is not signed by a valid CA in the user data", at)
	default:
		c.add(LinkCertificate, Holds, "the certificate of %s is valid for %s", at, want)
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
		at = net.JoinHostPort(host, cmp.Or(u.Port(), strconv.Itoa(kops.APIPort)))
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
		r, err := kops.ParseRelease(g.Template.Boot.KopsVersion)
		if err == nil && r.Has(kops.CertsWithoutBalancerIPs) {
			for _, i := range g.Living() {
				generations = append(generations, i.Generation)
			}
		}
	}
	switch {
	case without && slices.Contains(generations, cloud.GenerationNew):
		c.add(LinkCertificate, Broken, "the node expects a certificate for the address %s, but the certificates of a kOps 1.36 control plane contain no addresses", want)
		return
	case without && slices.Contains(generations, cloud.GenerationUnknown):
		c.add(LinkCertificate, Undecided, "the node expects a certificate for the address %s, and it is unknown whether the control plane already runs kOps 1.36, whose certificates contain no addresses", want)
		return
	}
	c.add(LinkCertificate, Unseen, "whether the certificate contains the address %s can be checked only from inside the cluster's network", want)
}

// permissions evaluates whether the node has the permissions that its boot path needs.
func (c *chain) permissions() {
	name := c.group.Template.Permissions
	role, ok := c.in.role(name)
	switch {
	case c.group.Role == cluster.RoleAPIServer:
		c.add(LinkPermissions, Unseen, "Muster does not know which permissions a node of role %s needs", cluster.RoleAPIServer)
		return
	case c.controlPlane() && c.in.Spec.Cloud != cluster.AWS:
		c.add(LinkPermissions, Unseen, "Muster does not know which permissions a control-plane node needs on %s", c.in.Spec.Cloud)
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
		c.add(LinkPermissions, Undecided, "%s: whether it allows %s depends on policies or conditions that could not be evaluated", name, strings.Join(open, ", "))
	case len(granted) == 0:
		c.add(LinkPermissions, Holds, "no permission is needed")
	default:
		c.add(LinkPermissions, Holds, "%s allows %s", name, strings.Join(granted, ", "))
	}
}

func (c *chain) noRole(name string) {
	if why, absent := c.in.absent(cloud.GapPermissions, name); absent && c.in.Spec.Cloud == cluster.AWS {
		c.add(LinkPermissions, Broken, "instance profile %s: %s", name, why)
		return
	}
	why, missing := c.in.gap(cloud.GapPermissions, name)
	if !missing {
		why = "the launch template's role was not read"
	}
	c.add(LinkPermissions, Undecided, "%s", why)
}

// iamTerms returns the IAM terms of the node's boot path, which may belong to an earlier DNS mode than the cluster's.
func (c *chain) terms(held []policy.Policy) iam.Terms {
	release, _ := c.in.release()
	if r, err := kops.ParseRelease(c.boot.KopsVersion); err == nil {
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
		c.add(LinkPermissions, Holds, "no permission is needed to reach kops-controller")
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
		c.add(LinkPermissions, Broken, "the workers have no role binding, but gossip needs to list instances and read the state store")
		return
	}
	all := strings.Join(role.Bindings, ", ")
	held, err := iam.CompareRole(c.in.Spec.Cloud, role, c.terms(nil))
	if err != nil {
		c.add(LinkPermissions, Undecided, "%v", err)
		return
	}
	if !slices.ContainsFunc(held.Holdings, func(h iam.Holding) bool { return h.Caller == "protokube" }) {
		c.add(LinkPermissions, Undecided, "it is unknown whether %s allows protokube to list instances", all)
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
		c.add(LinkPermissions, Broken, "the user data has no cloud credentials, but gossip needs them to list servers")
		return
	}
	c.add(LinkPermissions, Holds, "credentials in the user data: %s", strings.Join(c.boot.Credentials, ", "))
}
