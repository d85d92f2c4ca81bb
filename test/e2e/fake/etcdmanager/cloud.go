//go:build linux

package etcdmanager

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/test/e2e/fake/cloudapi"
)

// A provider is the API of one cloud.
type provider interface {
	Self(ctx context.Context) (cloudapi.Server, error)
	Server(ctx context.Context, id string) (cloudapi.Server, error)
	Volumes(ctx context.Context) ([]cloudapi.Volume, error)
	Attach(ctx context.Context, volume, server string) error
	ReadObject(ctx context.Context, path string) ([]byte, error)
	WriteObject(ctx context.Context, path, text string) error
}

// cloud finds the volumes and the servers of one etcd cluster.
type cloud struct {
	provider
	flags
	self      cloudapi.Server
	addresses map[string]string // by the server's ID
}

// tagFile has the tag of the fake's image.
const tagFile = "/tag"

// firstTagWithoutDatacenter is the first release that starts on Hetzner although a server has no datacenter (pkg/volumes/hetzner/volumes.go:77,
// https://github.com/kubernetes-sigs/etcd-manager/issues/79).
const firstTagWithoutDatacenter = "v3.0.20260707"

func newCloud(ctx context.Context, f flags) (c *cloud, err error) {
	c = &cloud{flags: f, addresses: map[string]string{}}
	switch f["volume-provider"] {
	case "hetzner":
		c.provider = cloudapi.Hetzner{}
	case "openstack":
		c.provider, err = cloudapi.NewOpenStack(ctx, "/rootfs/etc/kubernetes/cloud.config") // pkg/volumes/openstack/volumes.go:292
	default:
		c.provider, err = cloudapi.NewAWS(ctx)
	}
	if err == nil {
		c.self, err = c.Self(ctx)
	}
	if err != nil {
		return nil, err
	}
	tag, err := os.ReadFile(tagFile)
	if f["volume-provider"] == "hetzner" && string(tag) < firstTagWithoutDatacenter && c.self.Datacenter == "" {
		return nil, errors.New("the server has no datacenter")
	}
	return c, err
}

// A volume belongs to one member of an etcd cluster.
type volume struct {
	cloudapi.Volume
	member  string
	members []string // all, sorted
}

// dir is where the real one mounts a volume on AWS (pkg/volumes/mounter.go).
func (v volume) dir() string { return "/rootfs/mnt/master-" + v.ID }

// hasTags reports whether a volume has each of a list of KEY or KEY=VALUE.
func hasTags(v cloudapi.Volume, tags string) bool {
	return !slices.ContainsFunc(strings.Fields(tags), func(tag string) bool {
		key, want, hasValue := strings.Cut(tag, "=")
		got, ok := v.Tags[key]
		return !ok || hasValue && got != want
	})
}

// volumes returns those of the etcd cluster. The value of the name tag begins with the member's name.
func (c *cloud) volumes(ctx context.Context) (volumes []volume, err error) {
	all, err := c.Volumes(ctx)
	nameTag, _, _ := strings.Cut(c.flags["volume-name-tag"], "=")
	var members []string
	for _, v := range all {
		if member, _, _ := strings.Cut(v.Tags[nameTag], "/"); hasTags(v, c.flags["volume-tag"]) {
			volumes, members = append(volumes, volume{Volume: v, member: member}), append(members, member)
		}
	}
	members = slices.Compact(slices.Sorted(slices.Values(members))) // a copy of a volume names the same member
	for i := range volumes {
		volumes[i].members = members
	}
	return volumes, err
}

// deviceNames is how many attachments it attempts on AWS. One that fails does not give its name back (pkg/volumes/aws/volumes.go:44 and 382).
const deviceNames = 5

// waitForVolume tries once a minute to attach the first volume that is free in the server's zone (pkg/volumes/boot.go:40,
// pkg/volumes/mounter.go:303 and 336), or a second after it could not list them. It polls an attachment every 10 s
// (pkg/volumes/aws/volumes.go:431).
func (c *cloud) waitForVolume(ctx context.Context) (volume, error) {
	for attempts := 0; ; {
		pause := time.Minute
		volumes, err := c.volumes(ctx)
		mine := slices.IndexFunc(volumes, func(v volume) bool { return v.Server == c.self.ID })
		free := slices.IndexFunc(volumes, func(v volume) bool {
			return v.Server == "" && v.Zone == c.self.Zone && hasTags(v.Volume, c.flags["volume-name-tag"])
		})
		switch {
		case err != nil:
			pause = time.Second
		case mine >= 0 && !volumes[mine].Attaching:
			return volumes[mine], nil
		case mine >= 0:
			pause = cycle
		case free >= 0 && attempts == deviceNames && c.flags["volume-provider"] == "aws":
			err = errors.New("all devices in use")
		case free >= 0:
			attempts++
			if err = c.Attach(ctx, volumes[free].ID, c.self.ID); err == nil {
				pause = 0
			}
		}
		log.Printf("waiting for volumes (error: %v)", err)
		if err := sleep(ctx, pause); err != nil {
			return volume{}, err
		}
	}
}

// memberAddresses returns the addresses of the servers that have a volume, by member.
func (c *cloud) memberAddresses(ctx context.Context) (map[string]string, error) {
	volumes, err := c.volumes(ctx)
	if err != nil {
		return nil, err
	}
	addrs := map[string]string{}
	for _, v := range volumes {
		if v.Server == "" {
			continue
		}
		if c.addresses[v.Server] == "" {
			server, err := c.Server(ctx, v.Server)
			if err != nil {
				return nil, err
			}
			c.addresses[v.Server] = server.Addr
		}
		addrs[v.member] = c.addresses[v.Server]
	}
	return addrs, nil
}

// wantedVersion returns the version of etcd that kOps has written into the backup store (pkg/commands/vfs.go:34).
func (c *cloud) wantedVersion(ctx context.Context) (string, error) {
	data, err := c.ReadObject(ctx, c.controlFile(specFile))
	if err != nil {
		return "", err
	}
	var spec struct{ EtcdVersion string }
	err = json.Unmarshal(data, &spec)
	return spec.EtcdVersion, err
}
