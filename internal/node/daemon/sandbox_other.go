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

func runOpenHostsHelper(string) error { return confine.ErrUnavailable }

func writableDirPath(dir string, _ *slog.Logger) string { return dir }
