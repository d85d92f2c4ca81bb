package kops

import (
	"slices"
	"strings"
)

// An update creates each key, secret and etcd volume that it does not find. kOps up to 1.36.2 even takes a failed read of the CA for a
// missing one, and overwrites it (https://github.com/kubernetes/kops/issues/18680). No release from 1.34 to 1.37 adds any of these to an
// existing cluster, so the updates of a run have lifecycle overrides that forbid it.

// The types of the tasks that write a keyset and a secret.
const (
	KeypairTask = "Keypair"
	SecretTask  = "Secret"
)

// DiskTask is the type of the task that writes a volume of etcd on GCE and Azure.
const DiskTask = "Disk"

// GCEMemberLabel begins the key of the label that names a disk's etcd member. kOps 1.36 drops the other members from its value, which
// nothing reads (v1.36.2:pkg/model/master_volumes.go, addGCEVolume).
const GCEMemberLabel = "k8s-io-etcd-"

// volumeTasks are the types of the tasks that write etcd's volumes, on all clouds. kOps has no other volumes of these types, and ignores
// the override of a type that the cloud lacks (v1.36.2:pkg/model/master_volumes.go, upup/pkg/fi/task.go:174).
var volumeTasks = []string{"EBSVolume", DiskTask, "Volume"}

// IsKeyTask reports whether a type of task writes a keyset or a secret.
func IsKeyTask(task string) bool { return task == KeypairTask || task == SecretTask }

// IsVolumeTask reports whether a type of task writes a volume of etcd.
func IsVolumeTask(task string) bool { return slices.Contains(volumeTasks, task) }

// mustExist is the lifecycle of keys and secrets, with which kOps repeats a task until it finds its object unchanged. With
// ExistsAndWarnIfChanges it would go on, and write a placeholder for the CA into the nodes' configuration
// (v1.36.2:upup/pkg/fi/fitasks/keypair.go, ensureResources).
const mustExist = "ExistsAndValidates"

// ProtectKeys returns some overrides with those that keep kOps from writing a keyset or a secret. That is all that can be asked of an
// update that generates Terraform's files: it would leave an overridden volume out of them, and Terraform would destroy it.
func ProtectKeys(overrides string) string {
	return MergeOverrides(overrides, KeypairTask+"="+mustExist, SecretTask+"="+mustExist)
}

// ProtectData is [ProtectKeys] for an update that changes the cloud, which also leaves etcd's volumes alone, except for some types of
// them. A volume need not match the spec, since kOps never reads its tags on DigitalOcean and Scaleway.
func ProtectData(overrides string, except ...string) string {
	except = slices.Concat(except, LeftAlone(overrides)) // Ignore has to stay, since only that gets past a volume that kOps refuses
	tasks := slices.DeleteFunc(slices.Clone(volumeTasks), func(task string) bool { return slices.Contains(except, task) })
	return MergeOverrides(ProtectKeys(overrides), LeaveAlone(tasks...))
}

// ProtectArgs returns the arguments of kops with the overrides of [ProtectData] or [ProtectKeys], if they are those of an update that
// writes anything. A preview gets none, so that it names what is missing.
func ProtectArgs(args []string, except ...string) []string {
	const flag = "--lifecycle-overrides="

	isUpdate := len(args) >= 2 && args[0] == "update" && args[1] == "cluster"
	protect, last := func(overrides string) string { return ProtectData(overrides, except...) }, slices.Index(args, "--yes")
	if generates := slices.Index(args, "--target=terraform"); generates >= 0 {
		protect, last = ProtectKeys, generates
	}
	if !isUpdate || last < 0 {
		return args
	}

	args = slices.Clone(args)
	for i, arg := range args {
		if overrides, found := strings.CutPrefix(arg, flag); found {
			args[i] = flag + protect(overrides)
			return args
		}
	}
	return slices.Insert(args, last, flag+protect(""))
}
