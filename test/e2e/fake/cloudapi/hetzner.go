package cloudapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"os"
)

// Hetzner calls Hetzner Cloud with $HCLOUD_TOKEN.
type Hetzner struct{}

type hetznerServer struct {
	ID                   json.Number
	Location, Datacenter struct{ Name string }
	Networks             [1]struct{ IP string } `json:"private_net"`
}

func (s hetznerServer) server() Server {
	return Server{ID: s.ID.String(), Zone: s.Location.Name, Addr: s.Networks[0].IP, ProviderID: "hcloud://" + s.ID.String(), Datacenter: s.Datacenter.Name}
}

// Self returns the caller's server.
func (h Hetzner) Self(ctx context.Context) (Server, error) {
	id, _, err := Request{URL: metadataService + "hetzner/v1/metadata/instance-id"}.Send(ctx)
	if err != nil {
		return Server{}, err
	}
	return h.Server(ctx, string(id))
}

// Server returns a server.
func (h Hetzner) Server(ctx context.Context, id string) (Server, error) {
	var answer struct{ Server hetznerServer }
	err := h.request(http.MethodGet, "servers/"+id, nil).Decode(ctx, &answer)
	return answer.Server.server(), err
}

// ServerNamed returns a server.
func (h Hetzner) ServerNamed(ctx context.Context, name string) (Server, error) {
	var answer struct{ Servers []hetznerServer }
	if err := h.request(http.MethodGet, "servers?name="+name, nil).Decode(ctx, &answer); err != nil || len(answer.Servers) == 0 {
		return Server{}, cmp.Or(err, ErrNotFound)
	}
	return answer.Servers[0].server(), nil
}

// Volumes returns the first page of volumes.
func (h Hetzner) Volumes(ctx context.Context) (all []Volume, err error) {
	var answer struct {
		Volumes []struct {
			ID, Server json.Number
			Location   struct{ Name string }
			Labels     map[string]string
		}
	}
	err = h.request(http.MethodGet, "volumes", nil).Decode(ctx, &answer)
	for _, v := range answer.Volumes {
		all = append(all, Volume{ID: v.ID.String(), Zone: v.Location.Name, Server: v.Server.String(), Tags: v.Labels})
	}
	return all, err
}

// Attach attaches a volume to a server.
func (h Hetzner) Attach(ctx context.Context, volume, server string) error {
	_, _, err := h.request(http.MethodPost, "volumes/"+volume+"/actions/attach", map[string]any{"server": json.Number(server)}).Send(ctx)
	return err
}

// ReadObject reads BUCKET/KEY from the S3-compatible state store, whose mock needs no signature.
func (Hetzner) ReadObject(ctx context.Context, path string) ([]byte, error) {
	data, _, err := Request{URL: os.Getenv("S3_ENDPOINT") + "/" + path}.Send(ctx)
	return data, err
}

// WriteObject writes BUCKET/KEY there.
func (Hetzner) WriteObject(ctx context.Context, path, text string) error {
	_, _, err := Request{Method: http.MethodPut, URL: os.Getenv("S3_ENDPOINT") + "/" + path, Body: text}.Send(ctx)
	return err
}

func (Hetzner) request(method, path string, body any) Request {
	return Request{Method: method, URL: "https://api.hetzner.cloud/v1/" + path, Header: http.Header{"Authorization": {"Bearer " + os.Getenv("HCLOUD_TOKEN")}}, Body: body}
}
