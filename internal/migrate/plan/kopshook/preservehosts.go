package kopshook

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/node/hosts"
)

const preserveMark = "# Keeps kOps's block in /etc/hosts when cloud-init rewrites the file at boot."

// preserveScript runs at every boot, before cloud-init renders /etc/hosts from a template, and copies the block that the
// last boot left in the file into the templates. Unlike manage_etc_hosts: localhost, it leaves the rest of the file as it
// was before, with the entries of an image's own template, and has no effect where cloud-init keeps the file.
const preserveScript = `#!/bin/sh
` + preserveMark + `
block='/^` + hosts.GuardBegin + `/,/^` + hosts.GuardEnd + `/'
entries=$(sed -n "${block}p" /etc/hosts)
[ -n "$entries" ] || exit 0
for template in /etc/cloud/templates/hosts*.tmpl; do
  [ -f "$template" ] || continue
  rest=$(sed "${block}d" "$template") &&
    printf '%s\n%s\n' "$rest" "$entries" >"$template.new" &&
    mv "$template.new" "$template"
done
`

func (e userDataEntry) isPreserveHostsBoothook() bool { return e.Name == cluster.HostsBoothook }

// PreserveHosts returns the manifest of an InstanceGroup with a boothook that preserves kOps's block in /etc/hosts across
// reboots. A manifest that has an entry of its name is returned as it is.
func PreserveHosts(manifest []byte) ([]byte, error) {
	group, err := decodeInstanceGroup(manifest)
	switch {
	case err != nil:
		return nil, err
	case group.Kind != "InstanceGroup":
		return nil, fmt.Errorf("a boothook needs an InstanceGroup manifest, not %q", group.Kind)
	case slices.ContainsFunc(group.Spec.UserData, userDataEntry.isPreserveHostsBoothook):
		return manifest, nil
	}
	with, err := spec.Edit(manifest, spec.Set(appendPath(userData), HostsEntry().Fields))
	if err != nil {
		return nil, err
	}
	back, err := UnpreserveHosts(with)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(back, manifest) {
		return nil, errors.New("spec.additionalUserData is formatted so that a rollback could not restore it; if it is an empty list or null, remove it with muster edit")
	}
	return with, nil
}

// UnpreserveHosts returns the manifest without what [PreserveHosts] added.
func UnpreserveHosts(manifest []byte) ([]byte, error) { return HostsEntry().RemoveFrom(manifest) }
