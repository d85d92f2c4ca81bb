package audit

import "slices"

// Severity is how bad a finding is.
type Severity string

// The severities, worst first.
const (
	Critical Severity = "critical" // nodes are lost, or the gossip ports are open to the internet
	High     Severity = "high"     // an attacker can take over the cluster, or a change will lose nodes
	Medium   Severity = "medium"
	Low      Severity = "low"
	Info     Severity = "info"
)

// Severities returns all severities, worst first.
func Severities() []Severity { return []Severity{Critical, High, Medium, Low, Info} }

// AtLeast reports whether s is as severe as t or more. It is false if either is not
// one of [Severities].
func (s Severity) AtLeast(t Severity) bool {
	all := Severities()
	i, j := slices.Index(all, s), slices.Index(all, t)
	return i >= 0 && j >= 0 && i <= j
}
