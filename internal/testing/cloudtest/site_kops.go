package cloudtest

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// Kops runs `update cluster` or `delete instance ID` as a version of kOps does (cmd/kops/delete_instance.go). Flags that it does
// not play, such as --instance-group-roles, are errors.
func (s *Site) Kops(ctx context.Context, version string, args ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.api = nil
	flags := flag.NewFlagSet("kops", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.String("name", "", "")
	yes := flags.Bool("yes", false, "")
	switch line := strings.Join(args, " "); {
	case strings.HasPrefix(line, "update cluster "):
		flags.Bool("create-kube-config", true, "")
		flags.String("lifecycle-overrides", "", "") // a site has no keys or volumes
		downgrade := flags.Bool("allow-kops-downgrade", false, "")
		if err := flags.Parse(args[2:]); err != nil || !*yes {
			return err
		}
		if version < s.version && !*downgrade {
			return errors.New("a newer kOps has updated the cluster")
		}
		return s.update(ctx, version)
	case strings.HasPrefix(line, "delete instance "):
		cloudOnly, surge := flags.Bool("cloudonly", false, ""), flags.Bool("surge", true, "")
		if err := flags.Parse(args[3:]); err != nil {
			return err
		}
		at := slices.IndexFunc(s.machines, func(m *machine) bool { return s.id(m) == args[2] })
		switch {
		case at < 0:
			return fmt.Errorf("no instance %s", args[2])
		case !*cloudOnly || *surge:
			return errors.New("there is no kubeconfig, and no cloud but AWS can surge")
		case !*yes:
			return nil
		}
		group := s.machines[at].group
		s.machines = slices.Delete(s.machines, at, at+1)
		if s.on(cluster.GCE) {
			s.fill(group)
			return nil
		}
		return s.update(ctx, version) // pkg/instancegroups/instancegroups.go:497
	default:
		return fmt.Errorf("unknown command: kops %s", line)
	}
}

// controllerHash is that of dns-controller's manifest in the bootstrap channel.
var controllerHash = regexp.MustCompile(`(manifest: dns-controller\S+\s+manifestHash: )\w+`)

// update applies the spec in the store.
func (s *Site) update(ctx context.Context, version string) error {
	if err := s.adopt(ctx, version); err != nil {
		return err
	}
	errs := []error{s.put(ctx, "kops-version.txt", version), s.putAddons(ctx)}
	for _, g := range s.applied.Groups {
		errs = append(errs, s.updateGroup(ctx, g))
	}
	return errors.Join(errs...)
}

// adopt takes the spec in the store and a version of kOps for what is rendered from now on.
func (s *Site) adopt(ctx context.Context, version string) error {
	stored, err := store.Read(ctx, s.Store, s.Spec.Name)
	if err != nil {
		return err
	}
	if s.applied, err = stored.Parse(); err != nil {
		return err
	}
	s.version = version
	return s.put(ctx, "cluster-completed.spec", string(stored.Spec.Data))
}

func (s *Site) putAddons(ctx context.Context) error {
	channel := s.stored("/bootstrap-channel.yaml")
	if s.applied.UsesNoneDNS() {
		channel = controllerHash.ReplaceAllString(channel, fmt.Sprintf("${1}%x", sha256.Sum256(nil)))
	}
	return PutChannel(ctx, s.Store, s.Spec.Name, []byte(channel))
}

func (s *Site) updateGroup(ctx context.Context, g cluster.Group) error {
	r := s.render(g)
	if r.serial == 0 || s.template(g.Name).userData != r.userData {
		s.templates[g.Name] = append(s.templates[g.Name], r)
	}
	for _, m := range s.of(g.Name) {
		m.marked = m.marked || m.userData != r.userData // hetznertasks/servergroup.go:99, scalewaytasks/instance.go:73
	}
	s.fill(g)
	if g.Role == cluster.RoleBastion {
		return nil // it boots without kOps
	}
	if g.Role == cluster.RoleControlPlane {
		for _, key := range NamedObjects(r.config) {
			if err := s.put(ctx, key, "# written by the fake kops\n"); err != nil {
				return err
			}
		}
	}
	return s.put(ctx, configFolder(g)+g.Name+"/nodeupconfig.yaml", r.config)
}

func configFolder(g cluster.Group) string {
	if g.Role == cluster.RoleControlPlane {
		return "igconfig/control-plane/"
	}
	return "igconfig/node/"
}

func since136(version string) bool { return version >= "1.36" }

// addresses returns those that kOps finds for the API (pkg/nodemodel/nodeupconfigbuilder.go:306).
func (s *Site) addresses() (all []string) {
	switch s.Spec.Cloud {
	case cluster.AWS, cluster.GCE, cluster.Hetzner:
		return []string{GoldenVIP.String()}
	case cluster.OpenStack:
		for _, g := range s.applied.GroupsOf(cluster.RoleControlPlane) {
			for slot := range g.MinSize {
				all = append(all, s.port(g.Name, slot))
			}
		}
		return all
	}
	return []string{PublicVIP.String()}
}

// rendering is what an update rendered for a group.
type rendering struct {
	group            cluster.Group
	serial           int // among those of the group
	at               time.Time
	version          string
	none             bool
	served           bool     // it asks kops-controller for its configuration
	addresses        []string // at these
	userData, config string
}

// What differs in a golden's files with the topology and the release.
var (
	dnsModeLines = regexp.MustCompile(`usesLegacyGossip: \w+\nusesNoneDNS: \w+`)
	serverBlock  = regexp.MustCompile(`ConfigServer:\n(  .*\n)+`)
	serverLine   = regexp.MustCompile(`  - https://kops-controller\..*\n`)
	pinLine      = regexp.MustCompile(`NodeupConfigHash: .*`)
)

// goldenVersion is what kOps calls itself in its own tests, whatever its release.
const goldenVersion = "1.34.0-beta.1"

// render edits a group's golden files as pkg/nodemodel/nodeupconfigbuilder.go:351-382 and pkg/apis/kops/model/features.go have
// them, in 1.35 and 1.36. kOps's tests render before there is a load balancer, so that no golden has its addresses.
func (s *Site) render(g cluster.Group) *rendering {
	r := &rendering{group: g, at: time.Now(), version: s.version, none: s.applied.UsesNoneDNS()}
	if len(s.templates[g.Name]) > 0 {
		r.serial = s.template(g.Name).serial + 1
	}
	balanced := s.applied.API.LoadBalancer != nil
	r.served = r.none || balanced && (since136(r.version) || s.on(cluster.GCE)) ||
		!since136(r.version) && s.on(cluster.DigitalOcean, cluster.Hetzner, cluster.Scaleway)
	r.userData = strings.ReplaceAll(s.resourceOf(g).userData(), goldenVersion, r.version)
	r.config = strings.ReplaceAll(s.stored("/"+configFolder(g)), goldenVersion, r.version)
	r.config = dnsModeLines.ReplaceAllString(r.config, fmt.Sprintf("usesLegacyGossip: %t\nusesNoneDNS: %t", !r.none, r.none))
	switch {
	case g.Role != cluster.RoleNode:
	case r.served:
		r.addresses = s.addresses()
		servers := "  - https://" + strings.Join(r.addresses, ":3988/\n  - https://") + ":3988/\n"
		if since136(r.version) {
			servers += "  tlsServerName: kops-controller.internal." + s.Spec.Name + "\n"
		}
		r.userData = serverLine.ReplaceAllString(r.userData, servers)
		r.userData = strings.Replace(r.userData, "\nCloudProvider: ", "\nAPIServerIPs:\n- "+strings.Join(r.addresses, "\n- ")+"\nCloudProvider: ", 1)
	default:
		r.userData = serverBlock.ReplaceAllString(r.userData, "ConfigBase: memfs://tests/"+s.Spec.Name+"\n")
		r.config = strings.Replace(r.config, "CAs: {}", "CAs:\n  kubernetes-ca: the cluster's", 1)
	}
	sum := sha256.Sum256([]byte(r.config))
	r.userData = pinLine.ReplaceAllString(r.userData, "NodeupConfigHash: "+base64Of(string(sum[:])))
	return r
}
