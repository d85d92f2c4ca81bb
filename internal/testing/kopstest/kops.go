// Package kopstest fakes what a roll on AWS meets beside AWS itself: the
// kops binary, and machines that boot. With moto for AWS and package kubetest for
// Kubernetes it makes a cluster whose nodes join only if they really would. It is
// for tests only.
//
// # What the fake kops does
//
// [Main] behaves as kOps [Version] does for `version`, `update cluster` and one `edit instancegroup`,
// or as 1.35.2 or 1.37.0 if MUSTER_KOPS_VERSION says so:
//
//   - --instance-group-roles limits launch templates and node configurations, and
//     nothing else.
//   - The workers' role is narrowed at once, whichever groups were named, unless
//     --lifecycle-overrides=IAMRolePolicy=ExistsAndWarnIfChanges. 1.35 makes it
//     broad again. Likewise 1.36 removes kms:GenerateRandom from the control plane's role.
//   - --phase=security changes only the roles.
//   - With a network load balancer, 1.36 puts port 3988 on it, and the templates of
//     workers get its addresses as APIServerIPs and servers. Where no address is
//     known they get the name, which nothing resolves.
//   - On a [FakeAWS], the class Network creates an NLB, and empties a Classic Load Balancer that no
//     instance group names in spec.externalLoadBalancers.
//   - With DNS type None the add-on dns-controller becomes an empty manifest that
//     prunes; otherwise it is there.
//   - The node configuration says usesNoneDNS and, before 1.37, usesLegacyGossip, and a template
//     pins its hash, so that a change of topology alone is a new generation.
//   - The control plane's node configurations name manifests and keysets, which are written with them.
//   - It refuses a cluster that a newer kOps has updated, unless
//     --allow-kops-downgrade is given.
//   - 1.37 refuses a spec without DNS type None, and also removes ec2:DescribeInstanceTypes
//     from the workers' role and ec2:DescribeRegions from the control plane's.
//   - It writes a kubeconfig unless --create-kube-config=false; a test has none to
//     lose, so the fake refuses instead.
//   - A flag that kOps does not know is an error; so is a role.
//   - The rules by which workers reach the control plane, gossip's ports among
//     them, are there whatever the topology is: 1.36 renders them for DNS type
//     None as well.
//   - Without --yes it changes nothing, and prints a preview.
//   - Everything is in place when it ends, and running it again changes nothing,
//     except that a group with instanceInterruptionBehavior and no maxPrice gets
//     another launch template version.
package kopstest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// Version is the patch of kOps 1.36 that the fake imitates by default. It is the one that CI builds, and compares the fake with.
const Version = "1.36.2"

// Site is where the fake applies what it renders.
type Site interface {
	Observe(ctx context.Context) (*cloud.Observation, error)
	Expose(ctx context.Context, want cloud.Exposure) error
	PutPolicy(ctx context.Context, role, name, document string) error
	// Render makes a version of a group's launch template, and the one that the
	// next instance is made from.
	Render(ctx context.Context, g cloud.Group, userData string) error
	// OpenPorts lets workers reach the control plane where kOps's rules do.
	OpenPorts(ctx context.Context) error
}

// Kops is the fake.
type Kops struct {
	Version string // of kOps
	Store   store.Store
	// Open leads to a cluster's cloud.
	Open func(ctx context.Context, cluster string) (Site, error)
	// PreviewsSizes makes a preview list the groups whose maximum size differs from the spec's. Most tests resize groups without a spec.
	PreviewsSizes bool
}

// Main is the fake's main function: arguments without the program's name, and
// the exit code.
func Main(args []string, stdout, stderr io.Writer) int {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	k := Kops{Version: cmp.Or(os.Getenv("MUSTER_KOPS_VERSION"), Version), Open: openAWS}
	var err error
	if len(args) == 0 || args[0] != "version" {
		k.Store, err = open.Store(ctx, os.Getenv("KOPS_STATE_STORE"), open.Config{Getenv: os.Getenv})
	}
	if err == nil {
		err = k.Run(ctx, args, stdout)
	}
	if err != nil {
		fmt.Fprintln(stderr, "Error:", err)
		return 1
	}
	return 0
}

// Run is one run of it.
func (k Kops) Run(ctx context.Context, args []string, stdout io.Writer) error {
	if len(args) > 0 && args[0] == "version" {
		fmt.Fprintln(stdout, k.Version)
		return nil
	}
	if len(args) > 2 && args[0] == "edit" && args[1] == "instancegroup" {
		return k.editGroup(ctx, args[2], args[3:])
	}
	if len(args) < 2 || args[0] != "update" || args[1] != "cluster" {
		return fmt.Errorf("unknown command %q for \"kops\"", args)
	}
	flags := flag.NewFlagSet("kops", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	var (
		name      = flags.String("name", "", "")
		roles     = flags.String("instance-group-roles", "", "")
		yes       = flags.Bool("yes", false, "")
		lifecycle = flags.String("lifecycle-overrides", "", "")
		downgrade = flags.Bool("allow-kops-downgrade", false, "")
		config    = flags.Bool("create-kube-config", true, "")
		phase     = flags.String("phase", "", "")
		state     = flags.String("state", "", "")
		_         = flags.Bool("ignore-kubelet-version-skew", false, "")
	)
	if err := flags.Parse(args[2:]); err != nil {
		return err
	}
	for r := range strings.SplitSeq(*roles, ",") {
		if *roles != "" && !slices.Contains([]string{"control-plane", "node", "apiserver", "bastion"}, r) {
			return fmt.Errorf("invalid instance group role %q", r)
		}
	}
	if !*yes {
		return k.preview(ctx, *state, *name, *roles, stdout)
	}
	if *state != "" {
		return errors.New("the fake takes --state only for a preview")
	}
	r := run{Kops: k, name: *name, out: stdout}
	if err := r.observe(ctx); err != nil {
		return err
	}
	if *config {
		return errors.New("this would write to the operator's kubeconfig; give --create-kube-config=false")
	}
	if err := r.mayUpdate(ctx, *downgrade); err != nil {
		return err
	}
	if *phase == "security" {
		_, uses := r.balancer()
		return r.role(ctx, uses || !r.gossips(), false)
	}
	return r.update(ctx, *roles, strings.Contains(*lifecycle, "IAMRolePolicy=ExistsAndWarnIfChanges"))
}

// run is one run on one cluster.
type run struct {
	Kops
	name string
	out  io.Writer
	base string // the cluster's state store as boot configurations name it
	spec *cluster.Cluster
	seen *cloud.Observation
	site Site
}

// configBase is where the spec says that the cluster's state is.
var configBase = regexp.MustCompile(`(?m)^\s+configBase: s3://(\S+)$`)

func (k *run) observe(ctx context.Context) error {
	kept, err := store.Read(ctx, k.Store, k.name)
	if err != nil {
		return err
	}
	if k.spec, err = kept.Parse(); err != nil {
		return err
	}
	base := configBase.FindSubmatch(kept.Manifest())
	if base == nil {
		return errors.New("the spec names no configBase")
	}
	k.base = string(base[1])
	if k.site, err = k.Open(ctx, k.name); err != nil {
		return err
	}
	k.seen, err = k.site.Observe(ctx)
	return err
}

// gossips is kOps's decision on who gossips.
func (k *run) gossips() bool { return !k.spec.UsesNoneDNS() }

func (k Kops) release() kops.Release {
	r, _ := kops.ParseAnyRelease(k.Version)
	return r
}

// balancer returns the network load balancer, if kops-controller is behind it.
func (k *run) balancer() (lb cloud.LoadBalancer, uses bool) {
	lb, uses = k.seen.APIBalancer()
	return lb, uses && !k.spec.HasClassicClass() && (!k.gossips() || k.release() == kops.Release136)
}

// mayUpdate refuses what a newer kOps has updated, and what this one does not support.
func (k *run) mayUpdate(ctx context.Context, downgrade bool) error {
	if k.gossips() && k.release() >= kops.Release137 { // v1.37.0:pkg/apis/kops/validation/validation.go:569
		return errors.New("gossip DNS support was removed")
	}
	last, err := k.Store.Get(ctx, store.Paths(k.name).KopsVersion())
	if errors.Is(err, store.ErrNotFound) || downgrade {
		return nil
	}
	if err != nil {
		return err
	}
	was, err := kops.ParseRelease(strings.TrimSpace(string(last.Data)))
	if err != nil {
		return err
	}
	if is, err := kops.ParseRelease(k.Version); err != nil || is < was {
		return errors.Join(err, errors.New("kops version older than last used to update the cluster"))
	}
	return nil
}

// isChosen reports whether a value of --instance-group-roles includes a role.
func isChosen(r cluster.Role, roles string) bool {
	return roles == "" || slices.ContainsFunc(strings.Split(roles, ","), func(s string) bool {
		return strings.EqualFold(strings.ReplaceAll(s, "-", ""), string(r))
	})
}

func (k *run) update(ctx context.Context, roles string, keepRole bool) error {
	if err := k.site.OpenPorts(ctx); err != nil {
		return err
	}
	if err := k.balancers(ctx, roles); err != nil {
		return err
	}
	lb, uses := k.balancer()
	if err := k.role(ctx, uses || !k.gossips(), keepRole); err != nil {
		return err
	}
	if uses {
		if err := k.site.Expose(ctx, cloud.Exposure{Balancer: lb.ID}); err != nil {
			return err
		}
	}
	if err := k.controlPlaneObjects(ctx); err != nil {
		return err
	}
	if err := k.addons(ctx); err != nil {
		return err
	}
	for _, g := range k.seen.Groups {
		if (g.Role == cluster.RoleNode || g.Role == cluster.RoleControlPlane) && isChosen(g.Role, roles) {
			if err := k.group(ctx, g, lb, uses); err != nil {
				return err
			}
		}
	}
	if err := k.put(ctx, store.Paths(k.name).KopsVersion(), []byte(k.Version)); err != nil {
		return err
	}
	fmt.Fprintln(k.out, "Cluster changes have been applied to the cloud.")
	return nil
}

// put writes an object over whatever is there.
func (k *run) put(ctx context.Context, key string, data []byte) error {
	_, err := k.Store.Put(ctx, key, data, store.Any)
	return err
}

// The workers' policies of three releases, as far as gossip is concerned.
const (
	registryPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["ecr:BatchGetImage"],"Resource":"*"}]}`
	reducedPolicy  = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["ec2:DescribeInstanceTypes"],"Resource":"*"}]}`
	broad          = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:Get*"],"Resource":["arn:aws:s3:::%[1]s/cluster-completed.spec","arn:aws:s3:::%[1]s/igconfig/node/*"]},{"Effect":"Allow","Action":["ec2:DescribeInstances","ec2:DescribeInstanceTypes","kms:GenerateRandom"],"Resource":"*"}]}`
)

// The control plane's policies, as far as they differ in what nodeup needs (tests/integration/update_cluster/minimal_gossip of
// v1.35.1 and v1.36.2, and addEtcdManagerPermissions in v1.37.0:pkg/model/iam/iam_builder.go).
const (
	controlPlane135 = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`
	controlPlane136 = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","NotAction":"kms:GenerateRandom","Resource":"*"}]}`
	controlPlane137 = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","NotAction":["ec2:DescribeRegions","kms:GenerateRandom"],"Resource":"*"}]}`
)

func (k *run) role(ctx context.Context, uses, keep bool) error {
	if keep {
		return nil
	}
	for _, r := range k.seen.Roles {
		var policy string
		switch {
		case r.Name == "masters."+k.name && k.release() >= kops.Release137:
			policy = controlPlane137
		case r.Name == "masters."+k.name && k.release() == kops.Release136:
			policy = controlPlane136
		case r.Name == "masters."+k.name:
			policy = controlPlane135
		case r.Name != "nodes."+k.name:
			continue
		case k.release() >= kops.Release137:
			policy = registryPolicy
		case uses:
			policy = reducedPolicy
		default:
			policy = fmt.Sprintf(broad, k.base)
		}
		if err := k.site.PutPolicy(ctx, r.Name, r.Name, policy); err != nil {
			return err
		}
	}
	return nil
}

// dnsEntry is the channel's entry of dns-controller with its hash.
var dnsEntry = regexp.MustCompile(`(?s)(manifest: dns-controller\.addons\.k8s\.io/k8s-1\.12\.yaml\n\s*manifestHash: )[0-9a-f]+`)

func (k *run) addons(ctx context.Context) error {
	layout := store.Paths(k.name)
	manifest := []byte("kind: Deployment\nmetadata:\n  name: dns-controller")
	if !k.gossips() {
		manifest = nil
	}
	sum := sha256.Sum256(manifest)
	if err := k.put(ctx, layout.Addons()+"/dns-controller.addons.k8s.io/k8s-1.12.yaml", manifest); err != nil {
		return err
	}
	channel, err := k.Store.Get(ctx, layout.BootstrapChannel())
	if errors.Is(err, store.ErrNotFound) {
		channel.Data = []byte("kind: Addons\nspec:\n  addons:\n  - name: dns-controller.addons.k8s.io\n    manifest: dns-controller.addons.k8s.io/k8s-1.12.yaml\n    manifestHash: 00\n")
	} else if err != nil {
		return err
	}
	return cloudtest.PutChannel(ctx, k.Store, k.name, dnsEntry.ReplaceAll(channel.Data, []byte("${1}"+hex.EncodeToString(sum[:]))))
}

var renderedLines = regexp.MustCompile(`(?m)^(additionalSANs|usesLegacyGossip|usesNoneDNS): .*\n?`)

// group renders one group: its node configuration, then its template.
func (k *run) group(ctx context.Context, g cloud.Group, lb cloud.LoadBalancer, uses bool) error {
	dir, role := "node", "Node"
	if g.Role == cluster.RoleControlPlane {
		dir, role = "control-plane", "ControlPlane"
	}
	key := store.Paths(k.name).NodeConfig(dir, g.Name)
	old, err := k.Store.Get(ctx, key)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	text := renderedLines.ReplaceAllString(string(old.Data), "")
	if g.Role == cluster.RoleControlPlane {
		if text, err = k.controlPlane(ctx, g.Name, text); err != nil {
			return err
		}
	}
	text = strings.TrimRight(text, "\n")
	if k.release() < kops.Release137 {
		text += fmt.Sprintf("\nusesLegacyGossip: %v", k.gossips())
	}
	text += fmt.Sprintf("\nusesNoneDNS: %v\n", !k.gossips())
	if g.Role == cluster.RoleControlPlane {
		text += k.certificateNames()
	}
	if err := k.put(ctx, key, []byte(text)); err != nil {
		return err
	}
	sum := sha256.Sum256([]byte(text))
	u := awstest.UserData{Cluster: k.name, State: k.base, Release: k.Version, Group: g.Name, Role: role, Hash: base64.StdEncoding.EncodeToString(sum[:])}
	if g.Role == cluster.RoleNode && (uses || !k.gossips()) {
		for _, a := range lb.Addresses {
			if a.IsPrivate() {
				u.Addresses = append(u.Addresses, a.String())
			}
		}
		slices.Sort(u.Addresses) // as text, like kOps
		u.ByName = len(u.Addresses) == 0
	}
	userData, err := k.withParts(ctx, g.Name, u.String())
	if err != nil {
		return err
	}
	alwaysDiffers, err := k.alwaysDiffers(ctx, g.Name)
	if err != nil {
		return err
	}
	if alwaysDiffers || g.Template.Hash != bootconfig.Hash([]byte(userData)) {
		fmt.Fprintf(k.out, "  LaunchTemplate/%s\n", g.ID)
		return k.site.Render(ctx, g, userData)
	}
	return nil
}

// alwaysDiffers reports whether a group has a field that kOps compares with its launch template, but does not write there
// (v1.36.2:upup/pkg/fi/cloudup/awstasks/launchtemplate_target_api.go:138 and :270).
func (k *run) alwaysDiffers(ctx context.Context, group string) (bool, error) {
	var doc struct{ Spec map[string]any }
	o, err := k.Store.Get(ctx, store.Paths(k.name).Group(group))
	if err == nil {
		err = spec.Decode(o.Data, &doc)
	}
	return doc.Spec["instanceInterruptionBehavior"] != nil && doc.Spec["maxPrice"] == nil, err
}
