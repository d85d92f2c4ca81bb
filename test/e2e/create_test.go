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

	"go.yaml.in/yaml/v3"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/test/clouds/mock"
)

const bootTimeout = 10 * time.Minute

type object = map[string]any

// create has kOps create the cluster, deploys the workload, and waits until all of it works.
func (c *cluster) create() {
	c.installKops(kops135)
	c.installKops(kops136)
	if c.direct || c.kops137InPath {
		c.installKops(kops137)
	}

	kops := c.oldKops()
	manifest := c.customize(c.output(kops, append([]string{"create", "cluster", "--dry-run", "--output=yaml"}, c.createFlags()...)...))
	if c.editManifest != nil {
		manifest = c.editManifest(c, manifest)
	}
	c.run(kops, "create", "--filename="+c.writeFile("cluster.yaml", manifest))
	if c.account != nil {
		c.addSSHKey()
	}
	if c.beforeLaunch != nil {
		c.beforeLaunch(c)
	}
	if c.usesTerraform {
		c.createWithTerraform()
	} else {
		c.run(kops, append([]string{"update", "cluster", "--yes", "--admin=24h"}, c.updateFlags...)...)
	}
	if c.afterLaunch != nil {
		c.afterLaunch(c)
	}
	if c.isCopy {
		c.createCopy()
	}

	c.connect()
	c.background(favorMeasuredRequests)
	c.background(c.watchNodes)
	c.background(c.receiveProbes)
	c.background(c.writeLedger)
	c.await("the nodes", bootTimeout, c.nodesReady)
	c.deploy("testdata/workload.yaml")
	c.awaitHealthy(kops)
	if c.account != nil {
		c.account.Break(mock.Faults{})
	}
	c.logf("the cluster is up")
}

// customize applies the departures to a generated manifest, and gives it one group of workers for each image.
func (c *cluster) customize(manifest string) []byte {
	sizes := map[image]int{}
	for _, i := range c.workerImages {
		sizes[i]++
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for _, document := range c.documents([]byte(manifest)) {
		switch spec := document["spec"].(object); {
		case document["kind"] == "Cluster":
			merge(spec, c.documents([]byte(sandboxFields))[0])
			if c.fakeCNI {
				merge(spec, c.documents([]byte(lightFields))[0])
			}
			if c.fakeCNI && spec["networking"].(object)["cilium"] != nil {
				merge(spec, c.documents([]byte(lightCiliumFields))[0])
			}
		case spec["role"] == "Node":
			merge(spec, c.workerSpec)
			for i, size := range sizes {
				document["metadata"].(object)["name"] = cmp.Or(i.group, "nodes-"+strings.Split(i.name, "-")[0])
				merge(spec, workerFields(i, size))
				c.must(encoder.Encode(document))
			}
			clear(sizes) // kOps generates a group for each zone
			continue
		}
		c.must(encoder.Encode(document))
	}
	return out.Bytes()
}

// setFields returns an edit of a manifest that replaces fields of the cluster's spec.
func setFields(fields object) func(*cluster, []byte) []byte {
	return func(c *cluster, manifest []byte) []byte {
		var out bytes.Buffer
		encoder := yaml.NewEncoder(&out)
		for _, document := range c.documents(manifest) {
			if document["kind"] == "Cluster" {
				maps.Copy(document["spec"].(object), fields)
			}
			c.must(encoder.Encode(document))
		}
		return out.Bytes()
	}
}

// merge sets fields, and keeps the other fields of nested objects.
func merge(into, fields object) {
	for name, value := range fields {
		old, oldIsObject := into[name].(object)
		if nested, isObject := value.(object); isObject && oldIsObject {
			merge(old, nested)
		} else {
			into[name] = value
		}
	}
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
	for _, document := range c.documents(bytes.ReplaceAll(manifest, []byte(clusterName), []byte(c.name))) {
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
