package plan

import (
	"cmp"
	"net/netip"

	"github.com/muster-dev/muster/internal/humanize"
)

// Workspace is what the commands of a plan via Terraform need beyond the plan: the operator's paths, and what only a
// running cluster shows. A field that is not set is printed as a placeholder in capitals, or as the binary's usual
// name.
type Workspace struct {
	// Dir is kOps's output directory. Root is the root module's directory, if different, and Module the address by
	// which it calls Dir.
	Dir, Root, Module string
	// State is the state store, if it is not that of the environment.
	State string
	// Kops and KopsBefore are the binaries of kOps 1.36 and of the kOps that a rollback restores with.
	Kops, KopsBefore string
	// Region is the cluster's, on AWS.
	Region string
	// Addresses and Ports are what workers have to reach.
	Addresses []netip.Addr
	Ports     []int
	// Workers has an instance of each group of workers.
	Workers []Worker

	cluster string // the flags that name the cluster, to kops and to muster
}

// Worker is an instance, and the name of its Node.
type Worker struct{ Instance, Node string }

// withPlaceholders returns the workspace with shell-quoted values, and placeholders for those that are not set.
func (w Workspace) withPlaceholders(p *Problem) Workspace {
	w.Root = humanize.Shell(cmp.Or(w.Root, w.Dir, "DIR"))
	w.Dir = humanize.Shell(cmp.Or(w.Dir, "DIR"))
	w.Kops = humanize.Shell(cmp.Or(w.Kops, "kops"))
	w.KopsBefore = humanize.Shell(cmp.Or(w.KopsBefore, "OLD_KOPS"))
	w.cluster = "--name " + p.Cluster
	if w.State != "" {
		w.cluster += " --state " + humanize.Shell(w.State)
	}
	return w
}

// awsCommand returns the start of a command of the AWS CLI.
func (w Workspace) awsCommand() string {
	if w.Region == "" {
		return "aws"
	}
	return "aws --region " + humanize.Shell(w.Region)
}
