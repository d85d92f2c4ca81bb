package runstate

// EvictionsName is the name of the object in which a run follows the pods that it moves.
const EvictionsName = "evictions.json"

// Leftovers are the temporary changes with which a run moves pods. They are stored in [EvictionsName] before they are made, and removed
// from it after they are undone, so they name all that a killed process may have left.
type Leftovers struct {
	// Released has the pods that are out of their ReplicaSets, and Trials has Muster's trial pods, each as NAMESPACE/NAME.
	Released []string `json:"released,omitempty"`
	Trials   []string `json:"trialPods,omitempty"`
	// NodesClosed is true while nodes may have the taint with which pods are put back.
	NodesClosed bool `json:"fenced,omitempty"`
}
