package cloud

// Incomplete returns a gap that leaves it unknown which instances, groups or load balancers exist; false if there is none.
// What such an observation does not list may be there all the same.
func (o *Observation) Incomplete() (Gap, bool) {
	for _, g := range o.Gaps {
		switch g.What {
		case "instances", "groups", "instance groups", "load balancers", "listeners":
			if !g.Absent {
				return g, true
			}
		}
	}
	return Gap{}, false
}
