// Package realpeer has fakes of kOps's gossip peers, for tests that need more peers, or more control over them, than the real binaries
// in test/peers allow. They do what protokube and dns-controller of kOps 1.35.2 were seen to do, also where that is a weakness:
//
//   - A [Mesh] sends no state for 25 seconds to a peer that returns within a moment under its old name, and its state at once to any other.
//   - Of two values of one version both keep the one that they have heard first.
//   - A writer takes the clock's seconds for a version, whatever it holds, and writes its secondary gossip mesh once, with the primary.
//   - A [Mesh] ends under a burst of changes.
//   - A [Member] tells a few others of its own changes and passes on nobody else's, and ends if no seed answers at its start.
//
// A Mesh is simpler than a real peer in this: it knows no topology but itself, passes news on to all its neighbours, dials only whom it
// is told to, and backs off for seconds only.
package realpeer
