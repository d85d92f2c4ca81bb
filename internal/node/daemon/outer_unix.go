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

// Muster's units mount /etc read-only, except for ownDir. A mount cannot exempt the hosts file permanently, since the
// mount ends when another program replaces the file. So the units also have systemd open /etc as standard input before
// it builds the sandbox. That descriptor bypasses the sandbox: the daemon passes it to the opener, and closes it before
// it talks to the network.
const (
	ownDir   = etcDir + "/muster"
	outerEtc = "/proc/self/fd/0"
)

// hasOuterEtc reports whether standard input is /etc, which systemd opens there to bypass the read-only mount.
func hasOuterEtc() bool {
	in, err := os.Stdin.Stat()
	if err != nil {
		return false
	}
	etc, err := os.Stat(etcDir)
	return err == nil && os.SameFile(in, etc)
}

// dropOuterEtc gives up the descriptor of the writable /etc on standard input, by replacing it with the null device.
func dropOuterEtc() error {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return errors.Join(err, os.Stdin.Close())
	}
	defer null.Close()
	return unix.Dup2(int(null.Fd()), 0)
}

// isSandboxedPath reports whether path is in the part of /etc that the systemd unit mounts read-only, yet writable via
// /etc on standard input. It goes by the name alone: a link in ownDir may have been made by a compromised daemon.
func isSandboxedPath(path string) bool {
	return isWithin(etcDir, path) && !isWithin(ownDir, path) && hasOuterEtc()
}

// outerPath maps a path in /etc to one below the /etc descriptor on standard input, which bypasses the read-only mount.
func outerPath(path string) string {
	return outerEtc + strings.TrimPrefix(filepath.Clean(path), etcDir)
}

// writableFilePath returns the path by which a file can be opened for writing.
func writableFilePath(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil && isSandboxedPath(path) && isSandboxedPath(target) {
		return outerPath(target)
	}
	return path
}

// writableDirPath returns the path by which files can be created in a directory. A configuration may use a directory
// anywhere in /etc, and must keep working; the daemon then keeps its access through outerEtc.
func writableDirPath(dir string, log *slog.Logger) string {
	if !isSandboxedPath(dir) || !errors.Is(errors.Join(os.MkdirAll(dir, 0o755), unix.Access(dir, unix.W_OK)), unix.EROFS) {
		return dir
	}
	log.Warn("keeping write access outside the sandbox for a directory; add it to the unit's ReadWritePaths", "directory", dir)
	return outerPath(dir)
}
