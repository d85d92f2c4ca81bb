package mesh

// Links returns the number of connections.
func (m *Mesh) Links() int { return len(m.links) }
