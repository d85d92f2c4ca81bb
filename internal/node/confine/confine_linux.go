package confine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The Landlock rights that count as writing. handledRights adds those of later kernels.
const (
	writeFile = unix.LANDLOCK_ACCESS_FS_WRITE_FILE
	writeDir  = unix.LANDLOCK_ACCESS_FS_REMOVE_DIR | unix.LANDLOCK_ACCESS_FS_REMOVE_FILE |
		unix.LANDLOCK_ACCESS_FS_MAKE_CHAR | unix.LANDLOCK_ACCESS_FS_MAKE_DIR | unix.LANDLOCK_ACCESS_FS_MAKE_REG |
		unix.LANDLOCK_ACCESS_FS_MAKE_SOCK | unix.LANDLOCK_ACCESS_FS_MAKE_FIFO | unix.LANDLOCK_ACCESS_FS_MAKE_BLOCK |
		unix.LANDLOCK_ACCESS_FS_MAKE_SYM
)

// handledRights returns the rights that files and directories can be denied, by the version of Landlock.
func handledRights(version int) (file, dir uint64) {
	file, dir = writeFile, writeDir
	if version >= 2 {
		dir |= unix.LANDLOCK_ACCESS_FS_REFER
	}
	if version >= 3 {
		file |= unix.LANDLOCK_ACCESS_FS_TRUNCATE
	}
	return file, dir | file
}

// ReadOnly makes a directory read-only to this process and all that it starts from now on, but for the directories
// writable below it, which must exist. Everything outside it stays as it is, as far as it hangs below the root directory
// already. Files that are open keep their rights. The error is ErrUnavailable where the kernel has no Landlock.
func ReadOnly(dir string, writable ...string) error {
	version, _, errno := syscall.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return fmt.Errorf("%w: %w", ErrUnavailable, errno)
	}
	file, all := handledRights(int(version))
	attr := unix.LandlockRulesetAttr{Handled_access_fs: all}
	// Only its first field: older kernels reject a larger size.
	fd, _, errno := syscall.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&attr)), unsafe.Sizeof(attr.Handled_access_fs), 0)
	if errno != 0 {
		return fmt.Errorf("%w: %w", ErrUnavailable, errno)
	}
	rules := os.NewFile(fd, "landlock")
	defer rules.Close()
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	open, err := siblingPaths(dir)
	if err != nil {
		return err
	}
	for _, path := range append(open, writable...) {
		if err := allowWrites(rules, path, file, all); err != nil {
			return fmt.Errorf("leave %s writable: %w", path, err)
		}
	}
	return restrictAllThreads(rules)
}

// siblingPaths returns the siblings of dir and of its ancestors: together they cover everything but dir.
func siblingPaths(dir string) (paths []string, err error) {
	for at := dir; at != "/"; at = filepath.Dir(at) {
		entries, err := os.ReadDir(filepath.Dir(at))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if path := filepath.Join(filepath.Dir(at), e.Name()); path != at && e.Type()&fs.ModeSymlink == 0 {
				paths = append(paths, path)
			}
		}
	}
	return paths, nil
}

// allowWrites adds a Landlock rule for path to the ruleset: it grants the rights all to a directory, otherwise file.
func allowWrites(rules *os.File, path string, file, all uint64) error {
	at, err := os.OpenFile(path, unix.O_PATH, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // gone since the directory was read
	}
	if err != nil {
		return err
	}
	defer at.Close()
	info, err := at.Stat()
	if err != nil {
		return err
	}
	rights := file
	if info.IsDir() {
		rights = all
	}
	attr := unix.LandlockPathBeneathAttr{Allowed_access: rights, Parent_fd: int32(at.Fd())}
	_, _, errno := syscall.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, rules.Fd(), unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&attr)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// restrictAllThreads applies the rules to every thread: Landlock applies per thread.
func restrictAllThreads(rules *os.File) error {
	if _, _, errno := syscall.AllThreadsSyscall6(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0, 0); errno != 0 {
		return fmt.Errorf("%w: %w", ErrUnavailable, errno) // a build with cgo, which is not released
	}
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_LANDLOCK_RESTRICT_SELF, rules.Fd(), 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// DisablePtrace keeps other processes of the same user from this one's memory and descriptors, unless they have CAP_SYS_PTRACE
// (ptrace(2), "Ptrace access mode checking").
func DisablePtrace() error {
	return os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0))
}
