//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"log"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/muster-dev/muster/test/e2e/fake/cloudapi"
)

// This file fakes the cloud controller managers of Hetzner and OpenStack, which are not available as Go modules. It does what two
// controllers of k8s.io/cloud-provider do with their answers: node and nodelifecycle.

const (
	uninitializedTaint = "node.cloudprovider.kubernetes.io/uninitialized"
	nodeMonitorPeriod  = 5 * time.Second
)

type node struct {
	Metadata struct{ Name, ResourceVersion string }
	Spec     struct{ Taints []object }
	Status   struct{ Conditions []condition }
}

type condition struct{ Type, Status string }

type cloudController struct {
	findServer func(ctx context.Context, name string) (cloudapi.Server, error)
	client     *http.Client
}

func runCloudController(ctx context.Context, cloud string) error {
	roots, err := clusterCA()
	if err != nil {
		return err
	}
	c := cloudController{cloudapi.Hetzner{}.ServerNamed, &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	if cloud == "openstack" {
		api, err := cloudapi.NewOpenStack(ctx, "/etc/kubernetes/cloud.config")
		if err != nil {
			return err
		}
		c.findServer = api.ServerNamed
	}
	for {
		var nodes struct{ Items []node }
		err := c.call(ctx, http.MethodGet, "", nil, &nodes)
		for _, n := range nodes.Items {
			err = errors.Join(err, c.reconcile(ctx, n))
		}
		if err != nil {
			log.Print(err)
		}
		select {
		case <-time.After(nodeMonitorPeriod):
		case <-ctx.Done():
			return nil
		}
	}
}

// reconcile initializes a new Node, and deletes one that is not Ready and has no server.
func (c cloudController) reconcile(ctx context.Context, n node) error {
	taints := slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t object) bool { return t["key"] == uninitializedTaint })
	name, isNew, isReady := n.Metadata.Name, len(taints) < len(n.Spec.Taints), slices.Contains(n.Status.Conditions, condition{"Ready", "True"})
	if isReady && !isNew {
		return nil
	}
	server, err := c.findServer(ctx, name)
	switch {
	case errors.Is(err, cloudapi.ErrNotFound) && !isReady:
		return c.call(ctx, http.MethodDelete, name, nil, new(object))
	case err != nil || !isNew:
		return err
	}
	var updated node
	err = c.call(ctx, http.MethodPatch, name+"/status", object{
		"metadata": object{"resourceVersion": n.Metadata.ResourceVersion},
		"status":   object{"addresses": []object{{"type": "InternalIP", "address": server.Addr}, {"type": "Hostname", "address": name}}},
	}, &updated)
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPatch, name, object{
		"metadata": object{"resourceVersion": updated.Metadata.ResourceVersion, "labels": object{"topology.kubernetes.io/zone": server.Zone}},
		"spec":     object{"providerID": server.ProviderID, "taints": taints},
	}, new(object))
}

// call sends a request about Nodes to the API's cluster IP.
func (c cloudController) call(ctx context.Context, method, path string, patch, answer any) error {
	token, err := os.ReadFile(serviceAccount + "token")
	if err != nil {
		return err
	}
	return cloudapi.Request{
		Method: method, URL: "https://" + os.Getenv("KUBERNETES_SERVICE_HOST") + "/api/v1/nodes/" + path, Body: patch, Client: c.client,
		Header: http.Header{"Authorization": {"Bearer " + string(token)}, "Content-Type": {"application/merge-patch+json"}},
	}.Decode(ctx, answer)
}
