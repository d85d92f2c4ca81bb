package audit

import (
	"cmp"
	"crypto/x509"
	"errors"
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

// evaluateCertificate evaluates whether kops-controller's certificate has the name that the
// node verifies.
func (c *bootCheck) evaluateCertificate() {
	if !c.usesController() || len(c.boot.Servers) == 0 {
		if !c.runsAPIServer() {
			c.addLink(LinkHandshake, Unobservable, "gossip and kops-controller can be checked only from inside the cluster's network")
		}
		return
	}
	u, err := url.Parse(c.boot.Servers[0])
	if err != nil {
		return // the endpoints are broken already
	}
	if c.boot.CA == "" && c.boot.CAHash == "" {
		c.addLink(LinkCertificate, Broken, "the user data has no CA certificate, so the node cannot verify kops-controller")
		return
	}
	want := cmp.Or(c.boot.TLSServerName, u.Hostname())
	if at, ok := c.probedAt(u); ok {
		c.evaluateServedCertificate(at, want)
		return
	}
	// It is issued for one name (kOps 1.36.2, nodeup/pkg/model/kops_controller.go).
	if own := kops.ControllerPrefix + c.in.Spec.Name; c.boot.TLSServerName != "" && !strings.EqualFold(want, own) {
		c.addLink(LinkCertificate, Broken, "kOps issues kops-controller's certificate for %s, but the node expects %s", own, want)
		return
	}
	if _, isAddr := parseIPFromServerURL(c.boot.Servers[0]); isAddr && c.boot.TLSServerName == "" {
		c.evaluateAddressCertificate(want)
		return
	}
	c.addLink(LinkCertificate, Unobservable, "whether %s serves a certificate for %s can be checked only from inside the cluster's network", u.Host, want)
}

// evaluateServedCertificate evaluates a certificate that a probe has read, as the node would.
func (c *bootCheck) evaluateServedCertificate(at, want string) {
	names, leaf := c.in.Probes.TLSNames[at], c.in.Probes.Leaves[at]
	switch now := c.in.Now; {
	case !slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(strings.TrimSuffix(n, "."), want) }):
		c.addLink(LinkCertificate, Broken, "the certificate of %s is for %s, but the node expects %s", at, strings.Join(names, ", "), want)
	case leaf != nil && now.After(leaf.NotAfter):
		c.addLink(LinkCertificate, Broken, "the certificate of %s expired at %s; a control-plane node gets a new one when it is replaced", at, leaf.NotAfter.UTC().Format(time.RFC3339))
	case leaf != nil && now.Before(leaf.NotBefore):
		c.addLink(LinkCertificate, Broken, "the certificate of %s is not valid before %s; check the clocks of the control plane and of this machine", at, leaf.NotBefore.UTC().Format(time.RFC3339))
	case leaf != nil && c.boot.CA != "" && !isIssuedBy(leaf, c.boot.CA, now):
		c.addLink(LinkCertificate, Broken, "the certificate of %s is not signed by a valid CA in the user data", at)
	default:
		c.addLink(LinkCertificate, Satisfied, "the certificate of %s is valid for %s", at, want)
	}
}

// isIssuedBy reports whether a client that trusts the CAs of a PEM text accepts a certificate.
func isIssuedBy(leaf *x509.Certificate, cas string, now time.Time) bool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(cas))
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now})
	return err == nil
}

// probedAt returns the HOST:PORT at which a server's certificate was read, if it was.
func (c *bootCheck) probedAt(u *url.URL) (at string, ok bool) {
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

// evaluateAddressCertificate evaluates the certificate for a node that verifies an address. kOps up
// to 1.35 gives workers addresses without a server name, and relies on certificates
// that contain the addresses. A 1.36 control plane is not told its load balancer's
// addresses on AWS, Azure, GCE and OpenStack, so its certificates lack them.
func (c *bootCheck) evaluateAddressCertificate(want string) {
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
		c.addLink(LinkCertificate, Broken, "the node expects a certificate for the address %s, but the certificates of a kOps 1.36 control plane contain no addresses", want)
		return
	case without && slices.Contains(generations, cloud.GenerationUnknown):
		c.addLink(LinkCertificate, Undecided, "the node expects a certificate for the address %s, "+
			"and it is unknown whether the control plane already runs kOps 1.36, whose certificates contain no addresses", want)
		return
	}
	c.addLink(LinkCertificate, Unobservable, "whether the certificate contains the address %s can be checked only from inside the cluster's network", want)
}

// evaluatePermissions evaluates whether the node has the permissions that its boot path needs.
func (c *bootCheck) evaluatePermissions() {
	name := c.group.Template.Permissions
	role, ok := c.in.findIAMRole(name)
	switch {
	case c.group.Role == cluster.RoleAPIServer:
		c.addLink(LinkPermissions, Unobservable, "Muster does not know which permissions a node of role %s needs", cluster.RoleAPIServer)
		return
	case c.runsAPIServer() && c.in.Spec.Cloud != cluster.AWS:
		c.addLink(LinkPermissions, Unobservable, "Muster does not know which permissions a control-plane node needs on %s", c.in.Spec.Cloud)
		return
	case c.in.Spec.Cloud != cluster.AWS:
		c.evaluateNonAWSPermissions(role, ok)
		return
	}
	if !ok {
		c.recordMissingOrUnreadIAMRole(name)
		return
	}
	why, missing := c.in.readFailureReason(cloud.GapPermissions, name)
	if missing && len(role.Policies) == 0 {
		c.addLink(LinkPermissions, Undecided, "%s: %s", name, why)
		return
	}
	held, err := iam.PoliciesOf(role)
	if err != nil {
		c.addLink(LinkPermissions, Undecided, "%v", err)
		return
	}
	attached, unread := iam.AttachedPoliciesOf(role)
	if missing {
		unread = errors.New(why)
	}
	var granted, guarded, open []string
	for _, n := range iam.Needs(c.iamTerms(slices.Concat(held, attached))) {
		if !n.Boot || c.live && n.Caller == "nodeup" {
			continue
		}
		switch coverage := iam.CoverageOf(n, held, attached); {
		case coverage == iam.Granted:
			granted = append(granted, n.Actions...)
		case coverage == iam.GrantedUnlessDenied:
			guarded = append(guarded, n.Actions...)
		case coverage == iam.Lacking && unread == nil:
			c.addLink(LinkPermissions, Broken, "%s does not allow %s: %s %s", name, strings.Join(n.Actions, ", "), n.Caller, n.Why)
			return
		default:
			open = append(open, n.Actions...)
		}
	}
	switch {
	case len(open) > 0 && unread != nil:
		c.addLink(LinkPermissions, Undecided, "%s: it is unknown whether it allows %s: %v", name, strings.Join(open, ", "), unread)
	case len(open) > 0:
		c.addLink(LinkPermissions, Undecided, "%s: whether it allows %s depends on conditions that could not be evaluated", name, strings.Join(open, ", "))
	case len(guarded) > 0:
		c.addLink(LinkPermissions, Unobservable, "%s allows %s, unless the condition of a Deny in an attached policy applies", name, strings.Join(guarded, ", "))
	case len(granted) == 0:
		c.addLink(LinkPermissions, Satisfied, "no permission is needed")
	default:
		c.addLink(LinkPermissions, Satisfied, "%s allows %s", name, strings.Join(granted, ", "))
	}
}

func (c *bootCheck) recordMissingOrUnreadIAMRole(name string) {
	if why, absent := c.in.absenceReason(cloud.GapPermissions, name); absent && c.in.Spec.Cloud == cluster.AWS {
		c.addLink(LinkPermissions, Broken, "instance profile %s: %s", name, why)
		return
	}
	why, missing := c.in.readFailureReason(cloud.GapPermissions, name)
	if !missing {
		why = "the launch template's role was not read"
	}
	c.addLink(LinkPermissions, Undecided, "%s", why)
}

// iamTerms returns the role, DNS mode and release that decide the node's IAM needs; its mode may lag the cluster's.
func (c *bootCheck) iamTerms(held []policy.Policy) iam.Terms {
	release, _ := c.in.release()
	if r, err := kops.ParseRelease(c.boot.KopsVersion); err == nil {
		release = r
	}
	t := iam.Terms{
		Role: cluster.RoleNode, DNSMode: cluster.None, Release: release,
		Cluster: c.in.Spec.Name, Partition: iam.PartitionOf(held),
		State: c.boot.StateStore(), Spec: c.in.Manifest.Permissions,
	}
	t.Spec.ServiceAccounts = true // no node waits for add-ons to join
	if c.runsAPIServer() {
		t.Role = cluster.RoleControlPlane
	} else if c.path == cloud.BootGossip {
		t.DNSMode = cluster.Gossip
	}
	return t
}

// evaluateNonAWSPermissions evaluates what gossiping workers need on clouds other than AWS,
// and kOps 1.36 removes.
func (c *bootCheck) evaluateNonAWSPermissions(role cloud.Role, known bool) {
	switch {
	case c.path != cloud.BootGossip:
		c.addLink(LinkPermissions, Satisfied, "no permission is needed to reach kops-controller")
	case c.in.Spec.Cloud == cluster.GCE || c.in.Spec.Cloud == cluster.Azure:
		if !known {
			c.recordMissingOrUnreadIAMRole(c.group.Template.Permissions)
			return
		}
		c.evaluateRoleBindings(role)
	default:
		c.evaluateCredentials()
	}
}

// evaluateRoleBindings evaluates the roles bound for gossiping workers on GCE and Azure.
func (c *bootCheck) evaluateRoleBindings(role cloud.Role) {
	if len(role.Bindings) == 0 {
		c.addLink(LinkPermissions, Broken, "the workers have no role binding, but gossip needs to list instances and read the state store")
		return
	}
	all := strings.Join(role.Bindings, ", ")
	held, err := iam.CompareRole(c.in.Spec.Cloud, role, c.iamTerms(nil))
	if err != nil {
		c.addLink(LinkPermissions, Undecided, "%v", err)
		return
	}
	if !slices.ContainsFunc(held.Grants, func(h iam.Grant) bool { return h.Caller == "protokube" }) {
		c.addLink(LinkPermissions, Undecided, "it is unknown whether %s allows protokube to list instances", all)
		return
	}
	c.addLink(LinkPermissions, Satisfied, "%s", all)
}

// seedCredentials are the prefixes of the environment variables with which protokube
// lists servers. kOps never sets them for workers on DigitalOcean.
var seedCredentials = map[cluster.Cloud]string{
	cluster.DigitalOcean: "DIGITALOCEAN_", cluster.Hetzner: "HCLOUD_", cluster.OpenStack: "OS_", cluster.Scaleway: "SCW_",
}

// evaluateCredentials evaluates the secrets in the user-data of gossiping workers.
func (c *bootCheck) evaluateCredentials() {
	prefix := seedCredentials[c.in.Spec.Cloud]
	if !slices.ContainsFunc(c.boot.Credentials, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
		c.addLink(LinkPermissions, Broken, "the user data has no cloud credentials, but gossip needs them to list servers")
		return
	}
	c.addLink(LinkPermissions, Satisfied, "credentials in the user data: %s", strings.Join(c.boot.Credentials, ", "))
}
