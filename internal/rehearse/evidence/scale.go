package evidence

// Scale describes how a large cluster was scaled down for its rehearsal.
type Scale struct {
	Workers int           `json:"clusterWorkers"` // before scaling, in all instance groups
	Groups  []ScaledGroup `json:"groups"`         // those that were simulated
	LeftOut []string      `json:"groupsLeftOut"`  // those that migrate like the simulated ones
}

// ScaledGroup is an instance group of which some workers were simulated.
type ScaledGroup struct {
	Name      string `json:"name"`
	Workers   int    `json:"clusterWorkers"`
	Simulated int    `json:"simulatedWorkers"`
}

// Simulated returns the number of workers that were simulated.
func (s Scale) Simulated() (n int) {
	for _, g := range s.Groups {
		n += g.Simulated
	}
	return n
}
