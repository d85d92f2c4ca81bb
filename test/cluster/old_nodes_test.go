//go:build kops && full

package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// oldNodes is the [kopstest.Environment] in which instances of any release of kOps boot. An instance that would not become a node harms
// the cluster.
type oldNodes struct {
	cluster *oldCluster
	ec2     *ec2.Client
	// systems has the source with which each release's nodeup identifies the operating system.
	systems map[string]string

	mu     sync.Mutex         // guards what follows
	booted map[string]oldNode // by instance ID
	// controlPlane is the minor version of Kubernetes on the newest control-plane node.
	controlPlane int
}

// oldNode is what an instance has booted with.
type oldNode struct {
	kops, kubernetes, ubuntu string // such as 1.25.4, 1.25.5 and 20.04
	minor                    int    // of Kubernetes
	address                  string
	labels                   map[string]string
}

func newOldNodes(c *oldCluster) *oldNodes {
	n := &oldNodes{cluster: c, ec2: ec2.NewFromConfig(c.awsConfig()), systems: map[string]string{}, booted: map[string]oldNode{}}
	for _, minor := range releasesOnThePath {
		release := fixture.KopsSource(c, minor)
		source, err := os.ReadFile(filepath.Join(release.Dir, "util/pkg/distributions/identify.go"))
		if err != nil {
			c.Fatal(err)
		}
		n.systems[release.Version] = string(source)
	}

	return n
}

func (n *oldNodes) Prepare(context.Context, *observe.Cluster) error { return nil }

func (n *oldNodes) Boot(ctx context.Context, g cloud.Group, i cloud.Instance) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, booted := n.booted[i.ID]; booted {
		return nil
	}

	boot := kopstest.UserData(g, i)
	if boot == nil {
		return errors.New("the instance is newer than the observation of its group")
	}

	node, err := n.runNodeup(ctx, g.Name, i, boot)
	if err == nil {
		err = n.checkVersionSkew(g.Role, node)
	}
	if err != nil {
		n.cluster.harm(fmt.Errorf("%s of %s does not join: %w", i.ID, g.Name, err))
		return err
	}

	n.cluster.Logf("%s of %s boots Ubuntu %s with kOps %s and Kubernetes %s", i.ID, g.Name, node.ubuntu, node.kops, node.kubernetes)
	n.booted[i.ID] = node
	if g.Role == cluster.RoleControlPlane {
		n.controlPlane = node.minor
	}

	return nil
}

var (
	kubeletURL    = regexp.MustCompile(`/v(1\.(\d+)\.\d+)/bin/linux/amd64/kubelet`)
	ubuntuVersion = regexp.MustCompile(`\d\d\.04`)
)

// runNodeup makes two checks of nodeup: that it has the configuration that its user-data names, and that it knows the operating system
// (v1.25.4:upup/pkg/fi/nodeup/command.go).
func (n *oldNodes) runNodeup(ctx context.Context, group string, i cloud.Instance, boot *cloud.BootConfig) (oldNode, error) {
	text, err := n.readConfig(ctx, group, boot.ConfigHash)
	if err != nil {
		return oldNode{}, err
	}
	var config struct {
		Kubelet struct {
			Labels map[string]string `yaml:"nodeLabels"`
		} `yaml:"KubeletConfig"`
	}
	kubelet := kubeletURL.FindStringSubmatch(string(text))
	if err := yaml.Unmarshal(text, &config); err != nil || kubelet == nil {
		return oldNode{}, errors.Join(errors.New("its configuration names no kubelet"), err)
	}

	images, err := n.ec2.DescribeImages(ctx, &ec2.DescribeImagesInput{ImageIds: []string{i.Image}})
	if err != nil {
		return oldNode{}, err
	}
	ubuntu := ubuntuVersion.FindString(*images.Images[0].Name)
	if !strings.Contains(n.systems[boot.KopsVersion], `"ubuntu-`+ubuntu+`"`) {
		return oldNode{}, fmt.Errorf("nodeup %s does not know %s", boot.KopsVersion, *images.Images[0].Name)
	}

	minor, err := strconv.Atoi(kubelet[2])

	return oldNode{kops: boot.KopsVersion, kubernetes: kubelet[1], minor: minor, ubuntu: ubuntu, address: i.Addr.String(), labels: config.Kubelet.Labels}, err
}

// readConfig returns a group's node configuration, if it has a hash. The name of the control plane's folder depends on the release.
func (n *oldNodes) readConfig(ctx context.Context, group, hash string) ([]byte, error) {
	for _, folder := range []string{"node", "control-plane", "master"} {
		object, err := n.cluster.store.Get(ctx, n.cluster.name+"/igconfig/"+folder+"/"+group+"/nodeupconfig.yaml")
		if err != nil {
			continue
		}

		sum := sha256.Sum256(object.Data)
		if base64.StdEncoding.EncodeToString(sum[:]) == hash {
			return object.Data, nil
		}
	}

	return nil, errors.New("the state store has no node configuration with the hash in its user-data")
}

// checkVersionSkew applies Kubernetes's Version Skew Policy to a new node. The first nodes boot in any order.
func (n *oldNodes) checkVersionSkew(role cluster.Role, node oldNode) error {
	newest := n.controlPlane
	if role == cluster.RoleControlPlane {
		newest++
	}

	if n.controlPlane != 0 && node.minor > newest {
		return fmt.Errorf("it has Kubernetes %s, and the control plane 1.%d", node.kubernetes, n.controlPlane)
	}

	return nil
}

// EditNode implements [kopstest.NodeEditor].
func (n *oldNodes) EditNode(node *corev1.Node) {
	booted := n.node(node.Name)
	node.Labels = booted.labels
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: booted.address}}
	node.Status.NodeInfo.KubeletVersion = "v" + booted.kubernetes
	node.Status.NodeInfo.OSImage = "Ubuntu " + booted.ubuntu + " LTS"
}

func (n *oldNodes) node(id string) oldNode {
	n.mu.Lock()
	defer n.mu.Unlock()

	return n.booted[id]
}

// count returns how many instances have booted so far.
func (n *oldNodes) count() int {
	n.mu.Lock()
	defer n.mu.Unlock()

	return len(n.booted)
}
