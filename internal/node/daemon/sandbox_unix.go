//go:build unix

package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/node/confine"
)

// The daemon talks to the network and writes one file in /etc. If it is compromised, it must not write files there that
// decide which programs run. So a helper process, which only answers its parent's requests, opens the hosts file for
// it, also after another program has replaced the file, and the daemon drops its own write access to /etc.

const etcDir = "/etc"

// RestrictWrites irreversibly drops this process's write access to /etc, except for dirs, and returns the function that
// opens the hosts file from then on: nil if there is no hosts file (""), or if the process can open it itself. If the
// access cannot be dropped, the reason is logged, unless the hosts file is not in /etc. The binary must be one that
// calls [Main].
func RestrictWrites(hostsFile string, dirs []string, log *slog.Logger) (openHosts func() (*os.File, error)) {
	binary, _ := os.Executable() // without it the helper does not start, which is reported
	helper := exec.Command(binary, openHostsVerb, hostsFile)
	helper.Args[0], helper.Stderr = os.Args[0], os.Stderr
	mounted := hasOuterEtc()
	if mounted {
		helper.Stdin = os.Stdin
	}
	opener, err := restrictWrites(etcDir, hostsFile, dirs, helper)
	if mounted && !slices.ContainsFunc(dirs, func(dir string) bool { return isWithin(outerEtc, dir) }) {
		if errors.Is(err, confine.ErrUnavailable) {
			err = nil // the unit's mounts are enough
		}
		err = errors.Join(err, dropOuterEtc())
	}
	// A daemon with only a balancer is often tried at a terminal, where no sandbox is promised. See systemd.exec(5) for
	// the variable.
	if err != nil && (hostsFile != "" || os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid())) {
		log.Warn("cannot restrict this process's writes to /etc; only the limits of its systemd unit apply", "reason", err)
	}
	if opener == nil {
		return nil
	}
	return opener.open
}

// restrictWrites makes etc read-only to this process, except for dirs. If that covers the hosts file, it starts helper
// first, and returns the opener even if the rest fails. If the hosts file is not in etc, as in a local trial, nothing
// is restricted.
func restrictWrites(etc, hostsFile string, dirs []string, helper *exec.Cmd) (o *opener, err error) {
	if hostsFile != "" && !isWithin(etc, hostsFile) {
		return nil, nil
	}
	var writable []string
	for _, dir := range dirs {
		if dir == etc {
			return nil, fmt.Errorf("the configuration puts writable files directly in %s; use a subdirectory", etc)
		}
		// On a first boot it does not exist, and could not be created later. Its user reports a failure.
		if err := os.MkdirAll(dir, 0o755); err == nil && !isWithin(dir, etc) {
			writable = append(writable, dir)
		}
	}
	// In a directory that it can write, the daemon could leave the opener a link to any file.
	if hostsFile != "" && !slices.ContainsFunc(writable, func(dir string) bool { return isWithin(dir, hostsFile) }) {
		if o, err = startOpener(helper); err != nil {
			return nil, err
		}
	}
	return o, makeReadOnly(etc, writable)
}

// binaryDirs are where kOps's nodes have binaries. The unit that muster install writes may write in a part of them,
// since its script downloads the daemon.
var binaryDirs = []string{"/opt", "/var/lib/toolbox"}

// makeReadOnly makes etc and the existing binaryDirs read-only.
func makeReadOnly(etc string, writable []string) error {
	for _, dir := range binaryDirs {
		if _, err := os.Stat(dir); err != nil {
			continue
		}
		if err := confine.ReadOnly(dir, writable...); err != nil {
			return err
		}
	}
	return confine.ReadOnly(etc, writable...)
}

// isWithin reports whether path is dir or below it.
func isWithin(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}
