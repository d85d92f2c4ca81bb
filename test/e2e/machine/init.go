//go:build linux

package machine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	initName   = "e2e-init"
	searchPath = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
)

// Main boots a machine and does not return, if this process is a machine's process 1. TestMain calls it first.
func Main() {
	if os.Args[0] != initName {
		return
	}
	runtime.LockOSThread() // capabilities and the cgroup namespace belong to the thread that executes systemd
	fmt.Fprintln(os.Stderr, "boot:", boot())
	os.Exit(1)
}

// boot does what firmware, kernel and initramfs do, and executes systemd. It returns only on error.
func boot() error {
	var c Config
	if err := json.NewDecoder(os.Stdin).Decode(&c); err != nil {
		return err
	}
	err := IP("link set lo up", "link set eth0 up", fmt.Sprintf("address add %s/%d dev eth0 noprefixroute", c.Addr, cmp.Or(c.SubnetBits, 32)),
		fmt.Sprintf("route add default via %s dev eth0 onlink", c.Gateway))
	if err != nil {
		return err
	}

	var s steps
	s.do("create a cgroup namespace", func() error { return unix.Unshare(unix.CLONE_NEWCGROUP) })
	s.mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	s.mountDisk(c)
	s.mount("proc", "proc", "proc", 0, "")
	s.mount("sysfs", "sys", "sysfs", unix.MS_RDONLY, "")
	s.mount("cgroup2", "sys/fs/cgroup", "cgroup2", 0, "")
	s.mount("bpf", "sys/fs/bpf", "bpf", 0, "mode=700") // a new one; systemd mounts it only outside containers
	s.mount("tmpfs", "run", "tmpfs", 0, "mode=755")
	s.createDevices()
	s.shadowKernelSettings()
	s.do("change the root", func() error { return unix.PivotRoot(".", ".") })
	s.do("unmount the old root", func() error { return unix.Unmount(".", unix.MNT_DETACH) })
	s.do("enter the new root", func() error { return os.Chdir("/") })
	s.mount("", "/", "", unix.MS_REC|unix.MS_SHARED, "")
	// These capabilities act on the shared kernel, whatever the namespace.
	for _, capability := range []uintptr{
		unix.CAP_SYS_TIME, unix.CAP_SYS_MODULE, unix.CAP_SYS_RAWIO, unix.CAP_SYSLOG, unix.CAP_WAKE_ALARM, unix.CAP_AUDIT_CONTROL, unix.CAP_AUDIT_READ,
	} {
		s.do("drop a capability", func() error { return unix.Prctl(unix.PR_CAPBSET_DROP, capability, 0, 0, 0) })
	}
	s.do("execute systemd", func() error {
		return unix.Exec("/lib/systemd/systemd", []string{"/lib/systemd/systemd", "--system"}, []string{"container=muster", searchPath})
	})
	return s.err
}

// steps runs system calls until one fails.
type steps struct{ err error }

func (s *steps) do(what string, call func() error) {
	if s.err != nil {
		return
	}
	if err := call(); err != nil {
		s.err = fmt.Errorf("%s: %w", what, err)
	}
}

func (s *steps) mkdir(path string) {
	s.do("create "+path, func() error { return os.MkdirAll(path, 0o755) })
}

func (s *steps) write(path, content string) {
	s.do("write "+path, func() error { return writeFile(path, content) })
}

func (s *steps) mount(source, target, fstype string, flags uintptr, data string) {
	if _, err := os.Stat(target); err != nil {
		s.mkdir(target)
	}
	s.do("mount "+target, func() error { return unix.Mount(source, target, fstype, flags, data) })
}

func (s *steps) bind(source, target string) {
	s.mount(source, target, "", unix.MS_BIND|unix.MS_REC, "")
}

// mountDisk mounts the machine's root file system and makes it the working directory.
func (s *steps) mountDisk(c Config) {
	upper, work, root := filepath.Join(c.diskDir(), "upper"), filepath.Join(c.diskDir(), "work"), filepath.Join(c.memoryDir(), "root")
	s.mkdir(upper)
	// A volatile overlay ignores sync, and cannot be mounted again with the same work directory.
	s.do("remove "+work, func() error { return os.RemoveAll(work) })
	s.mkdir(work)
	s.mount("overlay", root, "overlay", 0, fmt.Sprintf("volatile,lowerdir=%s,upperdir=%s,workdir=%s", strings.Join(c.Image, ":"), upper, work))
	s.do("enter "+root, func() error { return os.Chdir(root) })
	for _, name := range []string{"containerd", "kubelet"} { // they create overlays, which cannot be on an overlay
		s.mkdir(filepath.Join(c.memoryDir(), name))
		s.bind(filepath.Join(c.memoryDir(), name), "var/lib/"+name)
	}
	s.mkdir(SharedDir)
	s.bind(SharedDir, "."+SharedMount)
	for target, source := range c.Volumes {
		s.bind(source, filepath.Join(".", target))
	}
}

func (s *steps) createDevices() {
	s.mount("tmpfs", "dev", "tmpfs", 0, "mode=755")
	null := unix.Mkdev(1, 3)
	for name, device := range map[string]uint64{
		"null": null, "zero": unix.Mkdev(1, 5), "full": unix.Mkdev(1, 7), "random": unix.Mkdev(1, 8), "urandom": unix.Mkdev(1, 9), "tty": unix.Mkdev(5, 0),
		"kmsg": null, // the kubelet has to open it, and the kernel's log is not the machine's
	} {
		s.do("create /dev/"+name, func() error { return unix.Mknod("dev/"+name, unix.S_IFCHR, int(device)) })
		s.do("open up /dev/"+name, func() error { return os.Chmod("dev/"+name, 0o666) })
	}
	for _, name := range []string{"xvdu", "xvdv", "xvdx"} { // the real etcd-manager waits for its volume's device
		s.write("dev/"+name, "")
	}
	s.do("link /dev/fd", func() error { return os.Symlink("/proc/self/fd", "dev/fd") })
	s.do("link /dev/ptmx", func() error { return os.Symlink("pts/ptmx", "dev/ptmx") })
	s.mount("devpts", "dev/pts", "devpts", 0, "newinstance,ptmxmode=666")
	s.mount("tmpfs", "dev/shm", "tmpfs", 0, "")
}

// shadowKernelSettings replaces /proc/sys by plain files, because user data, nodeup and the kubelet write settings
// that would apply to the host.
func (s *steps) shadowKernelSettings() {
	const real, shadow = "proc/sys/", "run/.sys/"
	for name := range strings.FieldsSeq(`
		kernel/osrelease kernel/ostype kernel/pid_max kernel/threads-max kernel/cap_last_cap kernel/panic kernel/panic_on_oops
		kernel/ngroups_max kernel/overflowuid kernel/overflowgid kernel/keys/root_maxkeys kernel/keys/root_maxbytes
		vm/overcommit_memory vm/panic_on_oom vm/max_map_count
		fs/file-max fs/nr_open fs/inotify/max_user_instances fs/inotify/max_user_watches`) {
		value, err := os.ReadFile(real + name)
		if err != nil {
			value = []byte("0\n") // this kernel is built without it
		}
		s.write(shadow+name, string(value))
	}
	s.do("make a boot ID", func() error {
		id, err := os.ReadFile(real + "kernel/random/uuid")
		if err != nil {
			return err
		}
		return writeFile(shadow+"kernel/random/boot_id", string(id))
	})
	// These belong to the machine's own namespaces.
	s.bind(real+"net", shadow+"net")
	for _, name := range []string{"kernel/hostname", "kernel/domainname", "kernel/random/uuid"} {
		s.write(shadow+name, "")
		s.bind(real+name, shadow+name)
	}
	s.bind(shadow, real)
	if _, err := os.Stat("proc/sysrq-trigger"); err == nil {
		s.bind("dev/null", "proc/sysrq-trigger")
	}
}
