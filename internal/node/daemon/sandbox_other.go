//go:build !unix

package daemon

import (
	"log/slog"
	"os"

	"github.com/muster-dev/muster/internal/node/confine"
)

const openHostsVerb = "open-hosts"

// RestrictWrites changes nothing on this system.
func RestrictWrites(string, []string, *slog.Logger) func() (*os.File, error) { return nil }

// runOpenHostsHelper fails: the process that opens the hosts file for a sandboxed daemon needs Unix.
func runOpenHostsHelper(string) error { return confine.ErrUnavailable }

// writableDirPath returns dir: this system has no sandbox to bypass.
func writableDirPath(dir string, _ *slog.Logger) string { return dir }
