package balance

import "time"

// state is whether a backend gets new connections and, if not, what is known about why. It decides how soon the backend's
// open connections are closed; see [server.chooseClosePolicy]. Only [server.transition] changes it.
type state int

const (
	stateRemoved          state = iota // not in the endpoint set; it may be back soon
	stateRefusing                      // removed, and has refused a probe since
	stateDraining                      // removed, and its health checks report that it is shutting down
	stateDrainingRefusing              // both; it is refusing again when the health checks stop reporting that
	stateUnverified                    // in the endpoint set without passing health checks
	stateHealthy                       // in the endpoint set and passing health checks
)

func (s state) inRotation() bool      { return s == stateUnverified || s == stateHealthy }
func (s state) draining() bool        { return s == stateDraining || s == stateDrainingRefusing }
func (s state) hasRefusedProbe() bool { return s == stateRefusing || s == stateDrainingRefusing }

// transition moves the backend to the state that an endpoint set or a probe reports. A refused probe counts only while the
// backend is out of rotation, and then until it returns. Called with Balancer.mu held.
func (s *server) transition(to state, now time.Time) {
	from := s.state
	switch {
	case to.inRotation():
	case from.inRotation() && to.hasRefusedProbe():
		to = from
	case from.inRotation():
		s.removedAt, s.probingSince = now, time.Time{}
	case from.draining() && to.hasRefusedProbe(), from.hasRefusedProbe() && to.draining():
		to = stateDrainingRefusing
	case from.hasRefusedProbe():
		to = stateRefusing
	}
	s.state = to
}
