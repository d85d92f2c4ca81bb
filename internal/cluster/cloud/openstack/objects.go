package openstack

import (
	"context"
	"net/http"
	"slices"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"

	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
)

var objectRoutes = []rest.Route{
	{Method: "PUT", Path: "*", Action: "object create"},
	{Method: "DELETE", Path: "*", Action: "object delete", Once: true}, // a second attempt could delete the next writer's lock
}

// Objects logs in and returns a client of the cloud's object store, which renews its token as needed.
func Objects(ctx context.Context, c Config) (*gophercloud.ServiceClient, error) {
	c.Cluster = "any" // objects belong to none
	p, err := New(c)
	if err != nil {
		return nil, err
	}
	p.config.Auth.AllowReauth = true
	in, err := p.loginWithTransport(ctx, func(t *rest.Transport) http.RoundTripper {
		t.Routes = slices.Concat(t.Routes, objectRoutes)
		return t
	})
	if err != nil {
		return nil, err
	}
	client, err := openstack.NewObjectStorageV1(in.provider, in.region)
	if err != nil {
		return nil, in.explainEndpoint("find the object store", err)
	}
	return client, nil
}
