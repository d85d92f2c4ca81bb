package cloud

import (
	"net/netip"
	"slices"
)

// Reservation is an address that the cloud assigns only on explicit request.
type Reservation struct {
	Addr      netip.Addr `json:"address"`
	Partition string     `json:"partition"`
	Region    string     `json:"region"`
	Subnet    string     `json:"subnet"` // the cloud's ID
}

// Has reports whether an address is one of the instance's.
func (i Instance) Has(addr netip.Addr) bool {
	return i.Addr == addr || slices.Contains(i.FloatingIPs, addr)
}

// FloatingIPOwner returns the living instance that has addr as a secondary address.
func (o *Observation) FloatingIPOwner(addr netip.Addr) (Instance, bool) {
	for _, g := range o.Groups {
		for _, i := range g.Living() {
			if slices.Contains(i.FloatingIPs, addr) {
				return i, true
			}
		}
	}
	return Instance{}, false
}
