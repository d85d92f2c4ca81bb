// Package trial derives the manifest of a small copy of a cluster on AWS, on which an operator can try the migration. It does no I/O.
//
// The copy has only the fields that fields.txt lists as self-contained, so a field that Muster does not know can do no harm. kOps
// creates all of the copy's resources anew, in a small network of its own.
//
// The copy has its own folders in the original's buckets, and refers to the same images, prefix lists and permissions boundary.
// It accepts no connection that the original's spec refuses.
package trial

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml" // kOps reads specs with this package, for which an unquoted "no" is false

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

// Config says what to copy. All fields are required.
type Config struct {
	Original *store.Cluster
	// State is the URL of the state store of both clusters.
	State string
	// GossipSecret is a random text. It replaces the original's gossip secrets, if there are any.
	GossipSecret string
	// NodesGossip is true if kOps has configured all nodes for gossip. It matters only if the spec has the DNS type None.
	NodesGossip bool
}

// A Copy is a trial cluster that has not been created yet.
type Copy struct {
	Name string
	// Manifest is the input of kops create.
	Manifest []byte
	// LeftOut has the paths of the fields, and the names of the instance groups, that the copy lacks. Its keys are the reasons.
	LeftOut map[string][]string
	// Notes are what the operator has to know or do before creating the copy.
	Notes []string
	// Costs lists what AWS charges for.
	Costs []string
	// Quotas lists what the copy takes from the account's quotas.
	Quotas []string

	original, parsed *cluster.Cluster
	release          kops.Release
}

// A copier has the original, and collects what there is to say about the copy.
type copier struct {
	name     string // of the copy
	original *cluster.Cluster
	spec     object            // of the original
	groups   map[string]object // the specs of the original's instance groups, by name
	leftOut  map[string][]string
	notes    []string
}

// New returns the copy of a cluster. An error says why the cluster cannot be copied.
func New(cfg Config) (*Copy, error) {
	original, err := cfg.Original.Parse()
	if err != nil {
		return nil, err
	}
	if err := cfg.Original.CheckFolder(); err != nil {
		return nil, err
	}
	release, updated, err := cfg.Original.Release()
	if err != nil {
		return nil, err
	}
	if !updated {
		return nil, fmt.Errorf("%s has no kops-version.txt in the state store, so its kOps is unknown; name a cluster that kOps has created", original.Name)
	}

	running := *original // with the DNS mode that its nodes have
	if original.UsesNoneDNS() && cfg.NodesGossip {
		running.DNSType = cluster.DNSPrivate
	}
	if err := checkOriginal(&running, release); err != nil {
		return nil, err
	}

	c := &copier{name: nameOfCopy(cfg.State, original.Name), original: original, groups: map[string]object{}, leftOut: map[string][]string{}}
	if err := c.readSpecs(cfg.Original); err != nil {
		return nil, err
	}

	copied, err := c.copyCluster(cfg)
	if err != nil {
		return nil, err
	}

	copied.original, copied.release = &running, release
	return copied, nil
}

func (c *copier) copyCluster(cfg Config) (*Copy, error) {
	spec, groups := c.copyClusterSpec(cfg), c.copyGroups()
	n, err := c.designNetwork(groups)
	if err != nil {
		return nil, err
	}
	n.writeTo(spec)

	manifest, err := encodeManifest(c.name, spec, groups)
	if err != nil {
		return nil, err
	}
	parsed, err := cluster.Parse("the copy of "+c.original.Name, manifest)
	if err != nil {
		return nil, err
	}

	c.noteSizes(groups)
	c.noteNetwork(parsed)
	c.noteTools()

	return &Copy{
		Name: c.name, Manifest: manifest, LeftOut: c.leftOut, Notes: c.notes, Costs: c.listCosts(groups, n), Quotas: c.listQuotas(groups, n), parsed: parsed,
	}, nil
}

const dryRunInstead = "check the migration with muster migrate --dry-run instead"

func checkOriginal(c *cluster.Cluster, r kops.Release) error {
	if c.Cloud != cluster.AWS {
		return fmt.Errorf("%s is on %s, and Muster copies only clusters on AWS; %s", c.Name, c.Cloud, dryRunInstead)
	}
	if mode := c.DNSMode(r); mode != cluster.Gossip && mode != cluster.Hybrid {
		return fmt.Errorf("the spec of %s does not use gossip, so a copy would have nothing to migrate; name a cluster whose migration has not started", c.Name)
	}

	controlPlane := c.GroupsOf(cluster.RoleControlPlane)
	if len(controlPlane) == 0 || len(controlPlane[0].Subnets) == 0 {
		return fmt.Errorf("%s has no control-plane instance group with a subnet; name a cluster that kOps has created", c.Name)
	}
	return nil
}

// nameOfCopy returns a short name without any part of the original's. kops delete cluster finds SQS queues, EventBridge rules and key
// pairs by a prefix of their names (v1.35.1:pkg/resources/aws: sqs.go:66, eventbridge.go:88, aws.go:716), and IAM policies may
// match names with wildcards. The name is always the same, so that a forgotten copy is noticed.
func nameOfCopy(state, original string) string {
	return fmt.Sprintf("trial-%.4x.k8s.local", sha256.Sum256([]byte(strings.TrimSuffix(state, "/")+"/"+original)))
}

var namesOfCopies = regexp.MustCompile(`^trial-[0-9a-f]{8}\.k8s\.local$`)

// IsNameOfCopy reports whether a cluster has a name that [New] gives to a copy.
func IsNameOfCopy(name string) bool { return namesOfCopies.MatchString(name) }

// A document is a Cluster or an InstanceGroup.
type document struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   object `json:"metadata"`
	Spec       object `json:"spec"`
}

const (
	apiVersion   = "kops.k8s.io/v1alpha2"
	clusterLabel = "kops.k8s.io/cluster"
)

func (c *copier) readSpecs(stored *store.Cluster) error {
	for _, o := range append([]store.Object{stored.Spec}, stored.Groups...) {
		var d document
		if yaml.Unmarshal(o.Data, &d) != nil { // the error may quote a secret
			return fmt.Errorf("%s in the state store is not YAML that kOps can read; correct that file", o.Key)
		}
		if d.Kind == cluster.KindCluster {
			c.spec = d.Spec
		} else {
			c.groups[fmt.Sprint(d.Metadata["name"])] = d.Spec
		}
		delete(objectAt(d.Metadata, "labels"), clusterLabel)
		for _, field := range []string{"annotations", "labels"} {
			if len(objectAt(d.Metadata, field)) > 0 {
				c.leaveOut("metadata."+field, ruleFor("spec.hooks").reason)
			}
		}
	}
	return nil
}

func encodeManifest(name string, spec object, groups []group) ([]byte, error) {
	documents := []document{{apiVersion, cluster.KindCluster, object{"name": name}, spec}}
	for _, g := range groups {
		documents = append(documents, document{apiVersion, cluster.KindGroup, object{"name": g.Name, "labels": object{clusterLabel: name}}, g.spec})
	}

	var texts []string
	for _, d := range documents {
		text, err := yaml.Marshal(d)
		if err != nil {
			return nil, fmt.Errorf("encode the manifest of %s: %w", name, err)
		}
		texts = append(texts, string(text))
	}
	return []byte(strings.Join(texts, "---\n")), nil
}
