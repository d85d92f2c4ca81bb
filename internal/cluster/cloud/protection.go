package cloud

import "context"

// ProtectionReader is a [Provider] whose cloud can refuse to terminate an instance.
type ProtectionReader interface {
	// TerminationProtection reports for each instance whether it is protected. It begins with the first. With an error, the result has
	// the instances that were read until then.
	TerminationProtection(ctx context.Context, ids []string) (map[string]bool, error)
}
