package terraform

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
)

// kOps looks up the load balancer's addresses in the cluster's VPC. With Terraform it does not know the ID of a VPC
// that it created itself (v1.36.2:upup/pkg/fi/cloudup/awstasks/network_load_balancer.go:375), so it never finds any,
// and configures workers with a name that nothing resolves.

// Balancer is the information on the API load balancer that kOps would read from AWS.
type Balancer struct {
	DNSName string
	// Addresses are those of its network interfaces. Public IPv4 addresses are ignored,
	// as kOps does.
	Addresses []netip.Addr
}

// BalancerOf returns the API load balancer. It fails if its addresses were not all observed.
func BalancerOf(seen *cloud.Observation) (Balancer, error) {
	lb, ok := seen.APIBalancer()
	var unread []string
	for _, g := range seen.Gaps {
		// The Classic Load Balancer that an NLB replaces has the same name, and its addresses are never known.
		if g.What == cloud.GapLoadBalancers || ok && len(lb.Addresses) == 0 && g.What == cloud.GapAddresses && g.Subject == lb.Name {
			unread = append(unread, g.String())
		}
	}
	if unread != nil {
		return Balancer{}, errors.New(strings.Join(unread, "; "))
	}
	if !ok {
		return Balancer{}, fmt.Errorf("%s has no NLB yet; apply the NLB that kOps generated first, then run this command again", seen.Cluster)
	}
	return Balancer{DNSName: lb.DNSName, Addresses: lb.Addresses}, nil
}

// Cluster returns the cluster that the directory is for, by the spec that kOps
// completed. It fails if a release before 1.36 wrote it, and if kOps leaves no
// address out: on another cloud, or where workers do not boot with addresses.
func (d *Dir) Cluster() (*cluster.Cluster, error) {
	switch r, version, err := d.release(); {
	case err != nil:
		return nil, err
	case r.Has(kops.WorkersAlwaysGossip):
		return nil, fmt.Errorf("%s was written by kOps %s; generate it with kOps %s or later", d.Path, version, kops.MigrationRelease)
	}
	spec, err := d.spec()
	if err != nil {
		return nil, err
	}
	if spec.Cloud != cluster.AWS {
		return nil, fmt.Errorf("%s is on %s; the patch is needed only on AWS", spec.Name, spec.Cloud)
	}
	if t := spec.DNSMode(kops.MigrationRelease); t != cluster.None && t != cluster.Hybrid {
		return nil, fmt.Errorf("the DNS mode of %s is %s, so its workers do not need the load balancer's addresses", spec.Name, t)
	}
	return spec, nil
}

// Complete returns the files that change when the load balancer's addresses are written
// where kOps would have: into the boot configuration of workers, and into the names for
// which API servers get a certificate. None changes if all are there.
func (d *Dir) Complete(lb Balancer) ([]Change, error) {
	spec, err := d.Cluster()
	if err != nil {
		return nil, err
	}
	groups, err := d.groups()
	if err != nil {
		return nil, err
	}
	if r, version, _ := d.release(); r.Has(kops.TerraformHasAddresses) { // Cluster has read it
		return nil, d.checkHasAddresses(groups, version)
	}
	w := desiredAddresses{spec: spec}
	if err := w.resolve(lb); err != nil {
		return nil, err
	}
	var scripts, configs []Change
	for _, g := range groups {
		script, config, err := d.completeGroup(g, w)
		if err != nil {
			return nil, err
		}
		scripts, configs = append(scripts, script), append(configs, config)
	}
	// Scripts come first: a script that has the hash of what is still to be written is
	// recognized, a configuration whose old hash is lost is not.
	return slices.DeleteFunc(append(scripts, configs...), func(c Change) bool { return bytes.Equal(c.Old, c.New) }), nil
}

// checkHasAddresses fails if a kOps that writes the addresses itself has found none.
func (d *Dir) checkHasAddresses(groups []group, version string) error {
	if slices.ContainsFunc(groups, func(g group) bool { return g.Role == cluster.RoleNode && len(g.APIServerIPs) == 0 }) {
		return fmt.Errorf("%s was generated before the load balancer existed; generate it again, and kOps %s writes the addresses itself", d.Path, version)
	}
	return nil
}

// desiredAddresses are the values that kOps generates when it knows the load balancer's addresses.
type desiredAddresses struct {
	spec    *cluster.Cluster
	servers []string // what workers boot with
	names   []string // of the API server's certificate
}

// resolve does what kOps does with a load balancer's addresses: workers get those
// inside the cluster's networks, once for each network, and all that are IPv6
// (v1.36.2, pkg/nodemodel/nodeupconfigbuilder.go:302).
func (w *desiredAddresses) resolve(lb Balancer) error {
	within := func(a netip.Addr) (n int) {
		for _, network := range w.spec.NetworkCIDRs {
			if network.Contains(a) || a.Is6() {
				n++
			}
		}
		return n
	}
	if lb.DNSName != "" {
		w.names = append(w.names, lb.DNSName)
	}
	for _, a := range lb.Addresses {
		n := within(a)
		if n > 0 || a.IsPrivate() {
			w.names = append(w.names, a.String())
		}
		w.servers = append(w.servers, slices.Repeat([]string{a.String()}, n)...)
	}
	slices.Sort(w.names)
	slices.Sort(w.servers)
	if len(w.servers) == 0 {
		return fmt.Errorf("the load balancer of %s has no address in the cluster's networks, so workers could not reach it", w.spec.Name)
	}
	return nil
}

// completeGroup returns an instance group's user-data and nodeup configuration, patched for the API's addresses.
func (d *Dir) completeGroup(g group, w desiredAddresses) (script, config Change, err error) {
	name, err := d.objectFile(nodeupConfigResourceName(g.Group))
	if err != nil {
		return script, config, err
	}
	fail := func(file string, err error) (Change, Change, error) {
		return script, config, fmt.Errorf("%s does not have the format of kOps 1.36: %w", d.FilePath(file), err)
	}
	config = Change{Name: name, Old: d.files[name]}
	script = Change{Name: g.script, Old: d.files[g.script]}
	worker := g.Role == cluster.RoleNode
	switch {
	case worker && len(g.Servers) == 0:
		return fail(g.script, errors.New("the workers do not get their configuration from kops-controller"))
	case worker:
		config.New = withoutProtokube(config.Old)
	default:
		if config.New, err = withNames(config.Old, w.names); err != nil {
			return fail(name, err)
		}
	}
	if g.ConfigHash != configHash(config.Old) && g.ConfigHash != configHash(config.New) {
		return fail(g.script, fmt.Errorf("its NodeupConfigHash does not match %s, so no node would accept that file; generate both again", name))
	}
	script.New, err = editBoot(script.Old, func(boot string) (string, error) {
		if worker {
			if boot, err = withServers(boot, w.spec.Name, w.servers); err != nil {
				return "", err
			}
		}
		return withNodeupConfigHash(boot, configHash(config.New))
	})
	if err != nil {
		return fail(g.script, err)
	}
	// What was edited as text is read again as nodeup reads it.
	boot, err := bootconfig.Parse(script.New)
	if err != nil {
		return fail(g.script, err)
	}
	if boot.ConfigHash != configHash(config.New) || worker && !slices.Equal(boot.APIServerIPs, w.servers) {
		return fail(g.script, errors.New("the addresses cannot be written into it"))
	}
	return script, config, nil
}

// configHash returns the hash by which kOps pins a node configuration.
func configHash(config []byte) string {
	sum := sha256.Sum256(config)
	return base64.StdEncoding.EncodeToString(sum[:])
}
