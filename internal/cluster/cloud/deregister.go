package cloud

import "context"

// Deregisterer is a [Provider] outside AWS that can take a machine out of its load balancers. kops rolling-update does that on OpenStack,
// but kops delete instance never for a control-plane node, and not at all with --cloudonly.
type Deregisterer interface {
	// Deregister returns once the machine's connections have had time to finish.
	Deregister(ctx context.Context, group string, i Instance) error
	// Register undoes that. It changes nothing for a machine that was not deregistered.
	Register(ctx context.Context, group string, i Instance) error
}
