package shell

import "cmp"

// A Target is what the operator's programs need in order to reach one cluster. A field that is empty is left to the
// program's default.
type Target struct {
	// Name is the cluster's name, and State the URL of its state store.
	Name, State string
	// Lab is the directory of a lab, which Muster takes in place of Name and State.
	Lab string
	// KopsBinary is the name or path of kops.
	KopsBinary string
	// LifecycleOverrides is the value of the flag that every kops update cluster needs.
	LifecycleOverrides string
	// Kubeconfig and Context are those that were verified to lead to the cluster.
	Kubeconfig, Context string
	// Region is the cluster's, on AWS.
	Region string
}

// Args returns the arguments that name the cluster to most commands of Muster.
func (t Target) Args() Line {
	if t.Lab != "" {
		return Command("--dir %s", t.Lab)
	}
	return Command("%s", t.Name).Flag("--state", t.State)
}

// Muster returns such a command, for example that of "reconcile abort".
func (t Target) Muster(command constant) Line { return Command("muster "+command+" %s", t.Args()) }

// Flags returns the flags that name the cluster, to kOps and to Muster.
func (t Target) Flags() Line { return Command("--name %s", t.Name).Flag("--state", t.State) }

// Kops returns a command of kOps, formatted as by [Command], with the flags that name the cluster.
func (t Target) Kops(format constant, args ...any) Line {
	return Command("%s", cmp.Or(t.KopsBinary, "kops")).Add(format, args...).Add("%s", t.Flags())
}

// KopsUpdate returns the command kops update cluster, which is a preview unless --yes is added.
func (t Target) KopsUpdate() Line {
	return t.Kops("update cluster").Flag("--lifecycle-overrides", t.LifecycleOverrides)
}

// KopsOfVersion returns the name by which commands call a version of kOps that this machine lacks. Such a command fails until that
// version is installed. One with kops would run whichever release is in PATH.
func KopsOfVersion(version string) string { return "kops-" + version }

// WithKops returns the target with another binary of kOps.
func (t Target) WithKops(binary string) Target {
	t.KopsBinary = binary
	return t
}

// ExportKubeconfig returns the command with which kOps writes a context of the cluster, with new credentials.
func (t Target) ExportKubeconfig() Line {
	return t.Kops("export kubeconfig").Flag("--kubeconfig", t.Kubeconfig).Add("--admin")
}

// ExportKubeconfigFor is [Target.ExportKubeconfig] with credentials that last some hours.
func (t Target) ExportKubeconfigFor(hours int) Line {
	return Command("%s=%sh", t.ExportKubeconfig(), hours)
}

// Kubectl returns a command of kubectl, formatted as by [Command]. Write an object as KIND/%s: a name by itself may begin with
// a dash, and be read as a flag.
func (t Target) Kubectl(format constant, args ...any) Line {
	return Command("kubectl").Flag("--kubeconfig", t.Kubeconfig).Flag("--context", t.Context).Add(format, args...)
}

// AWS returns a command of the AWS CLI, formatted as by [Command].
func (t Target) AWS(format constant, args ...any) Line {
	return Command("aws").Flag("--region", t.Region).Add(format, args...)
}
