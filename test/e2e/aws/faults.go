//go:build linux

package aws

import (
	"net/url"
	"time"
)

// NoCapacityTag makes EC2 refuse every launch of the Auto Scaling group that has it (emulator.py).
const NoCapacityTag = "e2e/no-capacity"

// Faults make the cloud slower, or break it. The zero value has none.
type Faults struct {
	// BootDelay passes between the launch of an instance and the start of its machine.
	BootDelay time.Duration
	// AttachDelay is how long a volume is attaching.
	AttachDelay time.Duration
	// RefusesVolumes selects the instances to which no volume attaches; may be nil.
	RefusesVolumes func(*Instance) bool
	// Denies selects calls, by their parameters, that nobody is allowed; may be nil.
	Denies func(url.Values) bool
}

// SetFaults replaces the faults.
func (c *Cloud) SetFaults(f Faults) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = f
}

func (c *Cloud) currentFaults() Faults {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.faults
}
