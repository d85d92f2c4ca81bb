//go:build linux

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/testing/sandbox"
	"github.com/muster-dev/muster/test/e2e/aws"
)

// This file has every way in which a scenario's cluster departs from what `kops create cluster` makes, each with its reason. A default
// is never switched off or pinned to make a scenario pass. What a scenario adds for its own purpose is in its [clusterSpec].

// createFlags returns the flags of kops create cluster.
func (c *cluster) createFlags() []string {
	zones := func(n int) string { return strings.Join([]string{"us-east-1a", "us-east-1b", "us-east-1c"}[:n], ",") }
	dns := "private" // which is gossip for a name that ends in .k8s.local
	if c.dnsNone {
		dns = "none"
	}
	where := []string{"--zones=" + zones(max(c.zones, c.controlPlaneNodes)), "--control-plane-zones=" + zones(c.controlPlaneNodes), "--image=" + debian12.id}
	if c.account != nil { // which has one zone
		where = append(c.account.CreateFlags(), fmt.Sprint("--control-plane-count=", c.controlPlaneNodes), "--image="+debian.id)
	}
	// The mirror has one release of Kubernetes, and the cloud has only Debian's images.
	version := strings.Fields(c.output(filepath.Join(c.kubernetesDir(), "kubelet"), "--version"))[1]
	return slices.Concat(where, []string{"--dns=" + dns, "--kubernetes-version=" + version}, c.flags)
}

// sandboxFields are merged into the spec of every cluster.
const sandboxFields = `
ntp: {managed: false}  # the clock is the host's
updatePolicy: external # nodes have no package repository
containerd:
  configAdditions:
    plugins."io.containerd.cri.v1.images".discard_unpacked_layers: "true" # images are in the host's memory
`

// lightFields are merged into the spec of a [light] cluster, whose CNI is a fake.
const lightFields = `
kubeProxy:
  enabled: true
  conntrackMaxPerCore: 0 # the setting is the host's
`

// lightCiliumFields are merged into it as well if that CNI is Cilium.
const lightCiliumFields = `
networking: {cilium: {enableNodePort: false}} # kube-proxy has to serve the Services
`

// workerFields are merged into the spec of an instance group of workers. kOps generates a group of one for each zone; a cluster gets
// one group for each image instead, because each node takes the host's processors. The maximum leaves room to scale out.
func workerFields(i image, size int) object {
	return object{"image": i.id, "minSize": size, "maxSize": size + 2}
}

// featureFlags keep kOps from pinning images by digest, unless the scenario is about that. Others withhold or break an image by its
// tag after kOps has looked it up.
func (c *cluster) featureFlags() string {
	if c.imageDigests {
		return ""
	}
	return "-ImageDigest"
}

// installKops copies a kops binary, and makes the copy overlook its built-in hashes of Kubernetes, containerd and the
// like. It then asks the mirror for them, as it does for any version that is newer than itself.
func (c *cluster) installKops(kops string) {
	data, err := os.ReadFile(kopsDir + strings.TrimPrefix(kops, scratch()))
	c.must(err)
	c.must(os.WriteFile(kops, bytes.ReplaceAll(data, []byte("filestores:\n"), []byte("overlooked:\n")), 0o755))
}

// favorMeasuredRequests runs first what makes and answers the requests whose time is judged. Instances have processors of their own, but here
// a node that boots would hold up the API servers of the others, the emulated cloud and the operator's commands.
func favorMeasuredRequests(ctx context.Context) error {
	return sandbox.Favor(ctx, "node-probe", "kube-apiserver", "etcd")
}

// slowDownCloud gives AWS its delays once the cluster is up. By default, instances boot and volumes attach without a delay, and only a
// cluster with one control-plane node waits for targets to register and for volumes to be released. With three, the others serve
// meanwhile, and the delays would only add minutes to each replacement.
func (c *cluster) slowDownCloud() {
	if c.hasAllDelays || c.aws != nil && c.controlPlaneNodes == 1 {
		c.aws.SetDelays(aws.ReportedDelays)
	}
	if c.hasAllDelays {
		c.aws.SetFaults(slowCloud)
	}
}

// withAllDelays is for the scenarios on AWS whose times are compared with each other, and with those of TestBenchWholeMigration. That
// simulation also has delays that the emulator lacks: Auto Scaling takes 10 s to launch an instance, and a minute to notice a
// termination through EC2. Its workers take from two to four minutes to become Ready, whereas all instances here have [slowCloud]'s delay.
func withAllDelays(s clusterSpec) clusterSpec {
	s.hasAllDelays = true
	return s
}

// withFrequentBackups keeps CI short. Unless etcd-manager's leader happens to be replaced last, Muster waits for its next backup, which
// by default comes up to 15 minutes later. The other scenarios have that default.
func withFrequentBackups(s clusterSpec) clusterSpec {
	s.flags = append(slices.Clone(s.flags), "--set=spec.etcdClusters[*].manager.backupInterval=30s")
	return s
}

// shortSoak is about as long as a worker's drain takes anyway.
const shortSoak = 15 * time.Second

// soakFlags shorten the soak, in which a scenario would only wait for five minutes.
func (s clusterSpec) soakFlags() []string {
	if s.hasDefaultSoak {
		return nil
	}
	return []string{"--soak=" + cmp.Or(s.soak, shortSoak).String()}
}

// withDefaultSoak is for the scenarios that type README's commands without flags, or whose time is compared with that of kOps's guide.
func withDefaultSoak(s clusterSpec) clusterSpec {
	s.hasDefaultSoak = true
	return s
}

// Two departures are not in the spec, because a machine's cgroup may have no controllers: the kubelet creates no cgroups for QoS
// classes (machine/image.go), and containers have no limits (fake/runc.go). Pulls are also quicker than on a real node, because
// images share their large files (mirror/shared.go).
