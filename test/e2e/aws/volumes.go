//go:build linux

package aws

import (
	"context"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/muster-dev/muster/test/e2e/vpc"
)

// Volume is an EBS volume, which is kept as a directory.
type Volume struct {
	ID, Zone string
	Tags     map[string]string
}

// Dir returns the directory with the volume's files.
func (v Volume) Dir() string { return filepath.Join(vpc.VolumesDir, v.ID) }

// An attachment lasts until its instance has shut down, as on EC2. The emulator would end it when the termination is requested.
type attachment struct {
	instance *Instance
	device   string
	began    time.Time
	ready    time.Time // until then it is attaching
}

// VolumeTimes are when an instance last asked for a volume that was free, and when it released its volumes. Each is zero until then.
type VolumeTimes struct{ Requested, Released time.Time }

// VolumeTimes returns what has happened to the instance's volumes.
func (i *Instance) VolumeTimes() VolumeTimes {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.volumes
}

// Volumes returns all but the root volumes.
func (c *Cloud) Volumes() []Volume {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.volumes))
}

// loadVolumes creates the emulator's volumes, and takes over their tags.
func (c *Cloud) loadVolumes(ctx context.Context) error {
	described, err := c.ec2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{})
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, record := range described.Volumes {
		v := Volume{ID: *record.VolumeId, Zone: *record.AvailabilityZone, Tags: tagMap(record.Tags)}
		if len(v.Tags) == 0 {
			continue // a root volume
		}
		if err := os.MkdirAll(v.Dir(), 0o755); err != nil {
			return err
		}
		c.volumes[v.ID] = v
	}
	return nil
}

// volumeMounts returns the directories of the volumes in a zone, by mount point. Each is already where etcd-manager would mount it, so
// that no block device is needed. etcd-manager uses it only after AttachVolume has succeeded.
func (c *Cloud) volumeMounts(ctx context.Context, zone string) (map[string]string, error) {
	if err := c.loadVolumes(ctx); err != nil {
		return nil, err
	}
	mounts := map[string]string{}
	for _, v := range c.Volumes() {
		if v.Zone == zone {
			mounts["/mnt/master-"+v.ID] = v.Dir()
		}
	}
	return mounts, nil
}

// attachVolume answers an instance's AttachVolume (EC2 API Reference, "Error codes").
func (c *Cloud) attachVolume(w http.ResponseWriter, form url.Values) {
	const refusal = "<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors></Response>"
	id, i, device, faults := form.Get("VolumeId"), c.Instance(form.Get("InstanceId")), form.Get("Device"), c.currentFaults()
	c.mu.Lock()
	defer c.mu.Unlock()
	code := ""
	switch _, inUse := c.attachments[id]; {
	case inUse:
		code = "VolumeInUse"
	case slices.ContainsFunc(slices.Collect(maps.Values(c.attachments)), func(a attachment) bool { return a.instance == i && a.device == device }):
		code = "InvalidParameterValue"
	case faults.RefusesVolumes != nil && faults.RefusesVolumes(i):
		code = "IncorrectState"
		c.Network.Log.Printf("refused to attach %s to %s", c.volumes[id].Tags["Name"], i.ID)
	}
	if code != "" {
		http.Error(w, fmt.Sprintf(refusal, code, id+" cannot be attached at "+device), http.StatusBadRequest)
		return
	}
	c.attachments[id] = attachment{i, device, time.Now(), time.Now().Add(faults.AttachDelay)}
	i.mu.Lock()
	i.volumes.Requested = time.Now()
	i.mu.Unlock()
	c.Network.Log.Printf("attached %s to %s", c.volumes[id].Tags["Name"], i.ID)
	fmt.Fprintf(w, "<AttachVolumeResponse><volumeId>%s</volumeId><status>attaching</status></AttachVolumeResponse>", id)
}

func (c *Cloud) detachVolumes(i *Instance) {
	i.mu.Lock()
	i.volumes.Released = time.Now()
	i.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.attachments, func(_ string, a attachment) bool { return a.instance == i })
}

func usesEtcdManagersFilter(form url.Values) bool {
	for key := range form {
		if form.Get(key) == "tag:k8s.io/role/control-plane" {
			return true
		}
	}
	return false
}

// describeCurrentVolumes answers with the tags that the volumes have now.
func (c *Cloud) describeCurrentVolumes(w http.ResponseWriter, r *http.Request, form url.Values) {
	if err := c.loadVolumes(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	c.describeVolumes(w, form)
}

// describeVolumes answers DescribeVolumes.
func (c *Cloud) describeVolumes(w http.ResponseWriter, form url.Values) {
	type tag struct {
		Key   string `xml:"key"`
		Value string `xml:"value"`
	}
	type attached struct {
		Instance string `xml:"instanceId"`
		Device   string `xml:"device"`
		Status   string `xml:"status"`
		Time     string `xml:"attachTime"`
	}
	type volume struct {
		ID          string     `xml:"volumeId"`
		Zone        string     `xml:"availabilityZone"`
		Status      string     `xml:"status"`
		Tags        []tag      `xml:"tagSet>item"`
		Attachments []attached `xml:"attachmentSet>item"`
	}
	var answer struct {
		XMLName xml.Name `xml:"DescribeVolumesResponse"`
		Volumes []volume `xml:"volumeSet>item"`
	}
	c.mu.Lock()
	for _, v := range c.volumes {
		if !v.isSelectedBy(form) {
			continue
		}
		described := volume{ID: v.ID, Zone: v.Zone, Status: "available"}
		for key, value := range v.Tags {
			described.Tags = append(described.Tags, tag{key, value})
		}
		if a, ok := c.attachments[v.ID]; ok {
			status := "attached"
			if time.Now().Before(a.ready) {
				status = "attaching"
			}
			described.Status, described.Attachments = "in-use", []attached{{a.instance.ID, a.device, status, a.began.UTC().Format(time.RFC3339)}}
		}
		answer.Volumes = append(answer.Volumes, described)
	}
	c.mu.Unlock()
	_ = xml.NewEncoder(w).Encode(answer) // the client went away
}

// isSelectedBy applies the ID and the filters that etcd-manager uses. Each has one value.
func (v Volume) isSelectedBy(form url.Values) bool {
	if id := form.Get("VolumeId.1"); id != "" && id != v.ID {
		return false
	}
	for n := 1; form.Has(fmt.Sprintf("Filter.%d.Name", n)); n++ {
		name, value := form.Get(fmt.Sprintf("Filter.%d.Name", n)), form.Get(fmt.Sprintf("Filter.%d.Value.1", n))
		key, isTag := strings.CutPrefix(name, "tag:")
		if isTag && v.Tags[key] != value || name == "tag-key" && v.Tags[value] == "" || name == "availability-zone" && v.Zone != value {
			return false
		}
	}
	return true
}
