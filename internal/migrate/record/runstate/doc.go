// Package runstate reads a run from the state store: its plan, its journal and the operators' requests. It derives from them where
// the run is, and writes nothing but requests. Package reconcile drives the run.
package runstate
