//go:build linux

// Package sandbox runs a test in network, mount and PID namespaces and a cgroup of its own.
//
// The network namespace has no interface but loopback, so nothing in it can reach another host. The kernel removes the
// namespaces and the tmpfs when the test's process ends, however it ends. A janitor process then removes the cgroup and
// the directory on disk.
package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Dir is the sandbox's tmpfs.
	Dir = "/mnt"
	// Disk is a directory for what is too large to keep in memory.
	Disk = Dir + "/disk"
)

const (
	cgroupVariable  = "MUSTER_E2E_CGROUP"
	diskVariable    = "MUSTER_E2E_DISK"
	janitorName     = "e2e-janitor"
	cgroupEmptyTime = time.Minute
)

// Inside reports whether this process runs in a sandbox.
func Inside() bool { return Cgroup() != "" }

// Cgroup returns the directory of the sandbox's cgroup.
func Cgroup() string { return os.Getenv(cgroupVariable) }

// Main runs the janitor and exits, if this process is one. TestMain calls it first.
func Main() {
	if os.Args[0] != janitorName {
		return
	}
	_, _ = os.Stdin.Read(make([]byte, 1)) // returns when the parent closes the pipe, or dies
	if err := errors.Join(RemoveCgroup(os.Args[1]), os.RemoveAll(os.Args[2])); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Run runs cmd as process 1 of a new sandbox, and waits until the sandbox is gone. The command calls [Setup] first.
func Run(cmd *exec.Cmd) (err error) {
	if self, _ := os.Executable(); strings.HasPrefix(self, Dir+"/") {
		return fmt.Errorf("the sandbox mounts a tmpfs on %s, which would hide %s; move the clone out of %[1]s", Dir, self)
	}
	root, err := CgroupRoot()
	if err != nil {
		return err
	}
	name := fmt.Sprintf("muster-e2e-%d-%d", os.Getpid(), time.Now().UnixNano())
	cgroup, disk := filepath.Join(root, name), filepath.Join("/var/tmp", name)
	janitor := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{janitorName, cgroup, disk}, Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // out of reach of a signal to the process group
	}
	alive, err := janitor.StdinPipe()
	if err != nil {
		return err
	}
	if err := janitor.Start(); err != nil {
		return fmt.Errorf("start the janitor: %w", err)
	}
	defer func() { err = errors.Join(err, alive.Close(), janitor.Wait()) }()

	if err := os.Mkdir(disk, 0o700); err != nil {
		return err
	}
	dir, err := CreateCgroup(filepath.Join(cgroup, "test"))
	if err != nil {
		return err
	}
	defer dir.Close()
	cmd.Env = append(cmd.Environ(), cgroupVariable+"="+cgroup, diskVariable+"="+disk)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
		UseCgroupFD: true, CgroupFD: int(dir.Fd()),
		Setsid: true, // for [Favor]; after Ctrl-C, the janitor ends it
	}
	return cmd.Run()
}

// Setup prepares the mount namespace from inside: a /proc for the PID namespace, the tmpfs, and files that replace
// those of the host, by path.
func Setup(files map[string]string) error {
	if os.Getpid() != 1 {
		return fmt.Errorf("$%s is set, but this process is not in a sandbox", cgroupVariable)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	// The size reserves nothing. It is large because a kubelet evicts pods when a tenth of its disk is left.
	if err := unix.Mount("tmpfs", Dir, "tmpfs", 0, "size=100g,mode=755"); err != nil {
		return fmt.Errorf("mount %s: %w", Dir, err)
	}
	// Huge pages make unpacking and starting large programs cheaper. A kernel without them refuses the option.
	_ = unix.Mount("", Dir, "", unix.MS_REMOUNT, "huge=within_size")
	if err := errors.Join(os.Mkdir(Disk, 0o755), unix.Mount(os.Getenv(diskVariable), Disk, "", unix.MS_BIND, "")); err != nil {
		return fmt.Errorf("mount %s: %w", Disk, err)
	}
	for path, content := range files {
		source := filepath.Join(Dir, filepath.Base(path))
		if err := os.WriteFile(source, []byte(content), 0o644); err != nil {
			return err
		}
		if err := unix.Mount(source, path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("replace %s: %w", path, err)
		}
	}
	return nil
}

// CgroupRoot returns where the cgroup v2 hierarchy is mounted.
func CgroupRoot() (string, error) {
	for _, root := range []string{"/sys/fs/cgroup/unified", "/sys/fs/cgroup"} {
		if _, err := os.Stat(filepath.Join(root, "cgroup.controllers")); err == nil {
			return root, nil
		}
	}
	return "", errors.New("no cgroup v2 hierarchy is mounted")
}

// CreateCgroup creates a cgroup and opens it, for [syscall.SysProcAttr.CgroupFD].
func CreateCgroup(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("create cgroup: %w", err)
	}
	return os.Open(dir)
}

// RemoveCgroup kills all processes in a cgroup and below it, and removes it.
func RemoveCgroup(dir string) error {
	for deadline := time.Now().Add(cgroupEmptyTime); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		// Each of these fails while processes are exiting; the next round tries again.
		_ = os.WriteFile(filepath.Join(dir, "cgroup.kill"), []byte("1"), 0)
		var tree []string
		_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				tree = append(tree, path)
			}
			return nil
		})
		for _, path := range slices.Backward(tree) {
			_ = unix.Rmdir(path)
		}
	}
	return fmt.Errorf("cgroup %s still has processes after %v", dir, cgroupEmptyTime)
}
