package mock

import (
	"fmt"
	"path"
)

// CopyVolume adds a copy of the first volume with its tags and another name, as a test of a restore leaves it.
func (a *Account) CopyVolume(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch v := a.vendor.(type) {
	case *azure:
		disk := v.ofType("disks")[0]
		v.resources = append(v.resources, disk.with(object{"name": name, "id": path.Join(path.Dir(disk.text("id")), name)}))
	case *gce:
		v.add("disks", v.collections["disks"][0].with(object{"name": name}))
	case *hetzner:
		v.add("volumes", v.collections["volumes"][0].with(object{"name": name, "id": a.nextID()}))
	case interface{ copyVolume(name, id string) }:
		v.copyVolume(name, uuid(a.nextID()))
	default:
		panic(fmt.Sprintf("%T has no volumes", v))
	}
}

func (c collections) copyVolume(name, id string) {
	c.add("volumes", c["volumes"][0].with(object{"name": name, "id": id}))
}
