package cloudapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
)

// OpenStack calls Nova, Cinder and Swift.
type OpenStack struct {
	token     string
	endpoints map[string]string // by the type of service
}

var authURL = regexp.MustCompile(`auth-url="(.+)"`)

// NewOpenStack signs in at the Keystone of kOps's cloud.config. Its mock asks for no password.
func NewOpenStack(ctx context.Context, cloudConfig string) (*OpenStack, error) {
	config, err := os.ReadFile(cloudConfig)
	keystone := authURL.FindSubmatch(config)
	if keystone == nil {
		return nil, cmp.Or(err, fmt.Errorf("%s has no auth-url", cloudConfig))
	}
	data, header, err := Request{Method: http.MethodPost, URL: string(keystone[1]) + "/auth/tokens"}.Send(ctx)
	if err != nil {
		return nil, err
	}
	var answer struct {
		Token struct {
			Catalog []struct {
				Type      string
				Endpoints [1]struct{ URL string }
			}
		}
	}
	err = json.Unmarshal(data, &answer)
	o := &OpenStack{token: header.Get("X-Subject-Token"), endpoints: map[string]string{}}
	for _, service := range answer.Token.Catalog {
		o.endpoints[service.Type] = service.Endpoints[0].URL
	}
	return o, err
}

type novaServer struct {
	ID        string
	Zone      string `json:"OS-EXT-AZ:availability_zone"`
	Addresses map[string][1]struct{ Addr string }
}

func (s novaServer) server() Server {
	server := Server{ID: s.ID, Zone: s.Zone, ProviderID: "openstack:///" + s.ID}
	for _, network := range s.Addresses {
		server.Addr = network[0].Addr
	}
	return server
}

// Self returns the caller's server.
func (o *OpenStack) Self(ctx context.Context) (Server, error) {
	var metadata struct{ UUID string }
	if err := (Request{URL: metadataService + "openstack/latest/meta_data.json"}).Decode(ctx, &metadata); err != nil {
		return Server{}, err
	}
	return o.Server(ctx, metadata.UUID)
}

// Server returns a server.
func (o *OpenStack) Server(ctx context.Context, id string) (Server, error) {
	var answer struct{ Server novaServer }
	err := o.request(http.MethodGet, "compute", "servers/"+id, nil).Decode(ctx, &answer)
	return answer.Server.server(), err
}

// ServerNamed returns a server.
func (o *OpenStack) ServerNamed(ctx context.Context, name string) (Server, error) {
	var answer struct{ Servers []novaServer }
	if err := o.request(http.MethodGet, "compute", "servers/detail?name="+name, nil).Decode(ctx, &answer); err != nil || len(answer.Servers) == 0 {
		return Server{}, cmp.Or(err, ErrNotFound)
	}
	return answer.Servers[0].server(), nil
}

// Volumes returns all volumes.
func (o *OpenStack) Volumes(ctx context.Context) (all []Volume, err error) {
	var answer struct {
		Volumes []struct {
			ID          string
			Zone        string `json:"availability_zone"`
			Metadata    map[string]string
			Attachments [1]struct {
				Server string `json:"server_id"`
			}
		}
	}
	err = o.request(http.MethodGet, "volumev3", "volumes/detail", nil).Decode(ctx, &answer)
	for _, v := range answer.Volumes {
		all = append(all, Volume{ID: v.ID, Zone: v.Zone, Server: v.Attachments[0].Server, Tags: v.Metadata})
	}
	return all, err
}

// Attach attaches a volume to a server.
func (o *OpenStack) Attach(ctx context.Context, volume, server string) error {
	body := map[string]any{"volumeAttachment": map[string]any{"volumeId": volume}}
	_, _, err := o.request(http.MethodPost, "compute", "servers/"+server+"/os-volume_attachments", body).Send(ctx)
	return err
}

// ReadObject reads CONTAINER/KEY.
func (o *OpenStack) ReadObject(ctx context.Context, path string) ([]byte, error) {
	data, _, err := o.request(http.MethodGet, "object-store", path, nil).Send(ctx)
	return data, err
}

// WriteObject writes CONTAINER/KEY.
func (o *OpenStack) WriteObject(ctx context.Context, path, text string) error {
	_, _, err := o.request(http.MethodPut, "object-store", path, text).Send(ctx)
	return err
}

func (o *OpenStack) request(method, service, path string, body any) Request {
	return Request{Method: method, URL: o.endpoints[service] + path, Header: http.Header{"X-Auth-Token": {o.token}}, Body: body}
}
