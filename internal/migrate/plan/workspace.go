package plan

import (
	"cmp"
	"net/netip"

	"github.com/muster-dev/muster/internal/shell"
)

// Workspace is what the commands of a plan via Terraform need beyond the plan: the operator's paths, and what only a
// running cluster shows. A field that is not set is printed as a placeholder in capitals, or as the binary's usual
// name.
type Workspace struct {
	// Target has the kOps that migrates as its binary.
	shell.Target
	// KopsVersion is the version of that binary. Default: the one that the plan was made for.
	KopsVersion string
	// KopsBefore is the binary of the kOps that a rollback restores with.
	KopsBefore string
	// Dir is kOps's output directory. Root is the root module's directory, if different, and Module the address by
	// which it calls Dir.
	Dir, Root, Module string
	// Addresses and Ports are what workers have to reach.
	Addresses []netip.Addr
	Ports     []int
	// Workers has an instance of each group of workers.
	Workers []Worker
}

// Worker is an instance, and the name of its Node.
type Worker struct{ Instance, Node string }

// withPlaceholders returns the workspace with placeholders for the values that are not set.
func (w Workspace) withPlaceholders(p *Problem) Workspace {
	w.Name, w.KopsBefore = p.Cluster, cmp.Or(w.KopsBefore, "OLD_KOPS")
	w.Root, w.Dir = cmp.Or(w.Root, w.Dir, "DIR"), cmp.Or(w.Dir, "DIR")
	return w
}
