package observe

// ConfiguresOnlyGossip reports whether all nodes are configured for gossip. They can be although the spec has the DNS type None, until an
// update applies that.
func (c *Cluster) ConfiguresOnlyGossip() bool {
	for _, config := range c.Configs {
		if !config.Gossip {
			return false
		}
	}

	return len(c.Configs) > 0
}
