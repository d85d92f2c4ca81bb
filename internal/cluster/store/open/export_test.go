package open

import "github.com/muster-dev/muster/internal/cluster/store"

// Driver returns the driver of a store that [Store] has opened.
func Driver(s store.Store) store.Store { return s.(stateStore).Store.Store }
