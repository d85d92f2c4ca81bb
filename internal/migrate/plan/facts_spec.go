package plan

import (
	"bytes"
	"encoding/json"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
)

// LostSpecChanges describes the changes of completed steps that the spec no longer has, one line each. seen are the observed states.
func (p Problem) LostSpecChanges(completed []StepID, seen []State) (lost []string) {
	for _, c := range []struct {
		part  SpecPart
		text  string
		lacks func(State) bool
	}{
		{SpecDNSMode, "spec.topology.dns.type is no longer None", func(s State) bool { return !s.SpecDNSNone }},
		{SpecLoadBalancer, "spec.api.loadBalancer.class is no longer Network", func(s State) bool { return s.SpecHasClassic }},
		{SpecBoothook, "an instance group no longer has the boothook " + cluster.HostsBoothook, func(s State) bool { return s.BoothookMissing }},
		{SpecAgent, "an instance group no longer has muster-agent", func(s State) bool { return p.ManagesFloatingIPs() && !s.SpecHasAgent }},
	} {
		made := false
		for _, id := range completed {
			if edit := id.SpecEdit(); edit.Part == c.part {
				made = !edit.Reverts
			}
		}
		if made && p.Via != Lab && slices.ContainsFunc(seen, c.lacks) {
			lost = append(lost, c.text)
		}
	}
	return lost
}

// withoutPins returns a stored manifest as it was before a run pinned the version of etcd or an image, which is no change by others.
func withoutPins(manifest []byte) []byte {
	for _, d := range spec.Documents(manifest) {
		for _, unpin := range []func([]byte) ([]byte, error){etcdpin.Unpin, imagepin.Unpin} {
			if unpinned, err := unpin(d.Data); err == nil && !bytes.Equal(unpinned, d.Data) {
				manifest = bytes.Replace(manifest, d.Data, unpinned, 1)
			}
		}
	}
	return manifest
}

// contentDigest returns a digest of a stored manifest that ignores formatting, and the metadata that kOps sets on every
// write (v1.36.2:pkg/client/simple/vfsclientset/cluster.go, Update). It is empty if the manifest cannot be parsed.
func contentDigest(manifest []byte) string {
	var objects [][]byte
	for _, d := range spec.Documents(manifest) {
		var fields map[string]any
		if yaml.Unmarshal(d.Data, &fields) != nil {
			return ""
		}
		if metadata, ok := fields["metadata"].(map[string]any); ok {
			delete(metadata, "generation")
			delete(metadata, "creationTimestamp")
		}
		object, err := json.Marshal(fields)
		if err != nil {
			return ""
		}
		objects = append(objects, object)
	}
	return digest(bytes.Join(objects, nil))
}
