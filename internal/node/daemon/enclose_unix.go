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

// The daemon talks to the network and writes one file in /etc. Whoever took it over must not write there what decides
// which programs run. So a second process, which hears nothing but its parent's wish, opens the hosts file for it, also
// the next one that another program puts in its place, and the daemon gives up its own right to write in /etc.

const etcDir = "/etc"

// Enclose takes this process's right to write in /etc away, for good, but for dirs, and returns what opens the hosts file
// from then on: nil for no hosts file (""), and where the process can open it itself. If the right stays, log says why,
// unless the hosts file is not in /etc. The program has to be one that starts [Main].
func Enclose(hostsFile string, dirs []string, log *slog.Logger) (openHosts func() (*os.File, error)) {
	program, _ := os.Executable() // without it the helper does not start, which is reported
	helper := exec.Command(program, openHostsVerb, hostsFile)
	helper.Args[0], helper.Stderr = os.Args[0], os.Stderr
	mounted := hasOuterEtc()
	if mounted {
		helper.Stdin = os.Stdin
	}
	opener, err := enclose(etcDir, hostsFile, dirs, helper)
	if mounted && !slices.ContainsFunc(dirs, func(dir string) bool { return within(outerEtc, dir) }) {
		if errors.Is(err, confine.ErrUnavailable) {
			err = nil // the unit's mounts are enough
		}
		err = errors.Join(err, dropOuterEtc())
	}
	// A mere balancer is often tried at a terminal, where no sandbox is promised. systemd.exec(5) has the variable.
	if err != nil && (hostsFile != "" || os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid())) {
		log.Warn("cannot restrict this process's writes to /etc; only the limits of its systemd unit apply", "reason", err)
	}
	if opener == nil {
		return nil
	}
	return opener.open
}

// enclose makes etc read-only to this process, but for dirs. If that covers the hosts file, it starts helper first, and
// returns the opener whatever becomes of the rest. Where the hosts file is not in etc, as in a trial, nothing is confined.
func enclose(etc, hostsFile string, dirs []string, helper *exec.Cmd) (o *opener, err error) {
	if hostsFile != "" && !within(etc, hostsFile) {
		return nil, nil
	}
	var writable []string
	for _, dir := range dirs {
		if dir == etc {
			return nil, fmt.Errorf("the configuration puts writable files directly in %s; use a subdirectory", etc)
		}
		// On a first boot it is not there, and could not be made later. Who needs it says why it cannot be had.
		if err := os.MkdirAll(dir, 0o755); err == nil && !within(dir, etc) {
			writable = append(writable, dir)
		}
	}
	// Where the daemon writes, it could leave the opener a link to any file.
	if hostsFile != "" && !slices.ContainsFunc(writable, func(dir string) bool { return within(dir, hostsFile) }) {
		if o, err = startOpener(helper); err != nil {
			return nil, err
		}
	}
	return o, readOnly(etc, writable)
}

// programDirs are where kOps's nodes have programs. The unit that muster install writes may write in a part of them, since
// its script fetches the daemon.
var programDirs = []string{"/opt", "/var/lib/toolbox"}

// readOnly makes etc read-only, and those of programDirs that are there.
func readOnly(etc string, writable []string) error {
	for _, dir := range programDirs {
		if _, err := os.Stat(dir); err != nil {
			continue
		}
		if err := confine.ReadOnly(dir, writable...); err != nil {
			return err
		}
	}
	return confine.ReadOnly(etc, writable...)
}

// within reports whether path is dir or below it.
func within(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}
