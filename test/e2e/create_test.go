//go:build linux

package e2e

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"go.yaml.in/yaml/v3"
	"k8s.io/client-go/rest"
)

// specOverrides is what a cluster needs in order to run in namespaces of a shared kernel, with no route out.
const specOverrides = `
containerd:
  version: 1.7.28 # from 2.0 on kOps writes a configuration that Debian's containerd cannot read
  runc: {version: 1.3.0}
  configAdditions:
    plugins."io.containerd.grpc.v1.cri".disable_cgroup: "true"
    plugins."io.containerd.grpc.v1.cri".disable_apparmor: "true"
    plugins."io.containerd.grpc.v1.cri".restrict_oom_score_adj: "true"
    plugins."io.containerd.grpc.v1.cri".containerd.discard_unpacked_layers: "true"
    plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options.SystemdCgroup: "false"
kubelet: {anonymousAuth: false, cgroupDriver: cgroupfs}
kubeProxy:
  conntrackMaxPerCore: 0 # the setting is the host's
ntp: {managed: false}
updatePolicy: external
nodeTerminationHandler: {enabled: false}
cloudConfig: {awsEBSCSIDriver: {managed: false}}
`

const bootTimeout = 10 * time.Minute

type object = map[string]any

// create has kOps create the cluster, deploys the workload, and waits until all of it works.
func (c *cluster) create() {
	_, err := s3.NewFromConfig(c.operator).CreateBucket(c.Context(), &s3.CreateBucketInput{Bucket: new(stateBucket)})
	c.must(err)
	c.installKops(kops135)
	c.installKops(kops136)

	kops, dns := kops135, "private" // which is gossip for a name that ends in .k8s.local
	if c.dnsNone {
		kops, dns = kops136, "none"
	}
	zones := func(n int) string { return strings.Join([]string{"us-east-1a", "us-east-1b", "us-east-1c"}[:n], ",") }
	generated := c.output(kops, "create", "cluster", "--dry-run", "--output=yaml", "--cloud=aws", "--dns="+dns, "--networking=cni",
		"--zones="+zones(max(c.zones, c.controlPlaneNodes)), "--control-plane-zones="+zones(c.controlPlaneNodes),
		"--api-loadbalancer-class=network", "--api-loadbalancer-type=public",
		"--kubernetes-version="+strings.Fields(c.output(bin("kubelet"), "--version"))[1],
		"--image="+debian12.id, "--node-size=m5.large", "--control-plane-size=m5.large")
	manifest := c.customize(generated)
	if c.editManifest != nil {
		manifest = c.editManifest(c, manifest)
	}
	c.run(kops, "create", "--filename="+c.writeFile("cluster.yaml", manifest))
	if c.beforeLaunch != nil {
		c.beforeLaunch(c)
	}
	if c.usesTerraform {
		c.createWithTerraform()
	} else {
		c.run(kops, "update", "cluster", "--yes", "--admin=24h")
	}

	c.connect()
	c.background(c.watchNodes)
	c.background(c.receiveProbes)
	c.await("the nodes", bootTimeout, c.nodesReady)
	c.deploy("testdata/workload.yaml")
	c.awaitHealthy(kops)
	c.logf("the cluster is up")
}

// installKops copies a kops binary, and makes the copy overlook its built-in hashes of Kubernetes, containerd and the
// like. It then asks the mirror for them, as it does for any version that is newer than itself.
func (c *cluster) installKops(kops string) {
	data, err := os.ReadFile(bin(strings.TrimPrefix(kops, scratch())))
	c.must(err)
	c.must(os.WriteFile(kops, bytes.ReplaceAll(data, []byte("filestores:\n"), []byte("overlooked:\n")), 0o755))
}

// customize applies the overrides to a generated manifest, and gives it one group of workers for each image.
func (c *cluster) customize(manifest string) []byte {
	var overrides object
	c.must(yaml.Unmarshal([]byte(specOverrides), &overrides))
	sizes := map[image]int{}
	for _, i := range c.workerImages {
		sizes[i]++
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for _, document := range c.documents([]byte(manifest)) {
		switch spec := document["spec"].(object); {
		case document["kind"] == "Cluster":
			maps.Copy(spec, overrides)
		case spec["role"] == "Node":
			for i, size := range sizes {
				document["metadata"].(object)["name"] = cmp.Or(i.group, "nodes-"+strings.Split(i.name, "-")[0])
				maps.Copy(spec, object{"image": i.id, "minSize": size, "maxSize": size + 2})
				c.must(encoder.Encode(document))
			}
			clear(sizes) // kOps generates a group for each zone
			continue
		}
		c.must(encoder.Encode(document))
	}
	return out.Bytes()
}

func (c *cluster) documents(manifest []byte) (all []object) {
	for decoder := yaml.NewDecoder(bytes.NewReader(manifest)); ; {
		var document object
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all
		}
		c.must(err)
		all = append(all, document)
	}
}

// deploy applies a manifest of namespaced objects.
func (c *cluster) deploy(file string) {
	manifest, err := os.ReadFile(file)
	c.must(err)
	client, err := rest.HTTPClientFor(c.api)
	c.must(err)
	for _, document := range c.documents(manifest) {
		body, err := yaml.Marshal(document)
		c.must(err)
		prefix, metadata := "apis", document["metadata"].(object)
		if document["apiVersion"] == "v1" {
			prefix = "api"
		}
		url := fmt.Sprintf("%s/%s/%s/namespaces/%s/%ss/%s?fieldManager=e2e",
			c.api.Host, prefix, document["apiVersion"], metadata["namespace"], strings.ToLower(document["kind"].(string)), metadata["name"])
		c.await("the API to accept "+url, time.Minute, func() error {
			request, err := http.NewRequestWithContext(c.Context(), http.MethodPatch, url, bytes.NewReader(body))
			c.must(err)
			request.Header.Set("Content-Type", "application/apply-patch+yaml")
			response, err := client.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if answer, _ := io.ReadAll(response.Body); response.StatusCode >= http.StatusBadRequest {
				return errors.New(string(answer))
			}
			return nil
		})
	}
}
