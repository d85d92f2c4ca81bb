//go:build unix

package daemon

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Our units mount /etc read-only, but for ownDir. A mount cannot exempt the hosts file for good, since it ends when another
// program replaces the file. So the units also have systemd open /etc before it builds the sandbox, as standard input. That
// is a way out: the daemon passes it to the opener, and lets go of it before it talks to anybody.
const (
	ownDir   = etcDir + "/muster"
	outerEtc = "/proc/self/fd/0"
)

// hasOuterEtc reports whether standard input is /etc.
func hasOuterEtc() bool {
	in, err := os.Stdin.Stat()
	if err != nil {
		return false
	}
	etc, err := os.Stat(etcDir)
	return err == nil && os.SameFile(in, etc)
}

// dropOuterEtc makes the null device the standard input.
func dropOuterEtc() error {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return errors.Join(err, os.Stdin.Close())
	}
	defer null.Close()
	return unix.Dup2(int(null.Fd()), 0)
}

// sealed reports whether the unit's mounts keep a path from being written that outerEtc leads to. It goes by the name
// alone: a link in ownDir may be the work of a daemon that was taken over.
func sealed(path string) bool {
	return within(etcDir, path) && !within(ownDir, path) && hasOuterEtc()
}

func outer(path string) string { return outerEtc + strings.TrimPrefix(filepath.Clean(path), etcDir) }

// reachFile returns the name by which a file opens for writing.
func reachFile(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil && sealed(path) && sealed(target) {
		return outer(target)
	}
	return path
}

// reachDir returns the name by which files can be made in a directory. A configuration may have one anywhere in /etc, and
// has to work; the daemon then keeps its way out.
func reachDir(dir string, log *slog.Logger) string {
	if !sealed(dir) || !errors.Is(errors.Join(os.MkdirAll(dir, 0o755), unix.Access(dir, unix.W_OK)), unix.EROFS) {
		return dir
	}
	log.Warn("keeping write access outside the sandbox for a directory; add it to the unit's ReadWritePaths", "directory", dir)
	return outer(dir)
}
