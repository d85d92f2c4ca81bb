//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/muster-dev/muster/test/e2e/machine"
)

// realRunc is where a machine has Debian's runc. nodeup overwrites /usr/sbin/runc with what it downloads, which is this program.
const realRunc = "/usr/lib/runc"

type object = map[string]any

// runRunc executes the real runc, without what a container cannot have on a machine that shares its kernel. That leaves kOps's
// configuration of containerd and the kubelet as it is.
func runRunc(args []string) error {
	for i := 1; i < len(args); i++ {
		var err error
		switch args[i-1] {
		case "--bundle":
			err = editJSON(filepath.Join(args[i], "config.json"), restrictContainer, mountSharedFiles)
		case "--process":
			err = editJSON(args[i], restrictProcess)
		}
		if err != nil {
			return err
		}
	}
	// Without cgroups for QoS classes, the kubelet names no slice in which systemd could create a container's cgroup.
	args = slices.DeleteFunc(args, func(arg string) bool { return arg == "--systemd-cgroup" })
	return syscall.Exec(realRunc, args, os.Environ())
}

// restrictContainer removes the limits, because a machine's cgroup may have no controllers.
func restrictContainer(config object) {
	linux := config["linux"].(object)
	if resources, ok := linux["resources"].(object); ok {
		linux["resources"] = object{"devices": resources["devices"]}
	}
	restrictProcess(config["process"].(object))
}

// restrictProcess removes what would reach beyond the machine: protection from the kernel's OOM killer at the expense of the host's
// processes, and the capabilities to load modules and to raise limits, which Cilium's agent asks for and does not need.
func restrictProcess(process object) {
	delete(process, "oomScoreAdj")
	sets, _ := process["capabilities"].(object)
	for name, set := range sets {
		sets[name] = slices.DeleteFunc(set.([]any), func(c any) bool { return c == "CAP_SYS_MODULE" || c == "CAP_SYS_RESOURCE" })
	}
}

// mountSharedFiles adds the directory that the images' links lead to; see mirror/shared.go.
func mountSharedFiles(config object) {
	config["mounts"] = append(config["mounts"].([]any), object{
		"type": "bind", "source": machine.SharedMount, "destination": machine.SharedMount, "options": []string{"bind", "ro"},
	})
}

func editJSON(file string, edits ...func(object)) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var document object
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber() // seccomp's masks have 64 bits
	if err := decoder.Decode(&document); err != nil {
		return err
	}
	for _, edit := range edits {
		edit(document)
	}
	if data, err = json.Marshal(document); err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o600)
}
