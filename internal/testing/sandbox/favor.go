//go:build linux

package sandbox

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// favoredNiceness gives a program nine times the share of another when the processors are busy (sched(7)).
const favoredNiceness = -10

// Favor gives the sandbox's processes of some programs a larger share of the processors, until ctx ends. The caller's session gets one too.
func Favor(ctx context.Context, programs ...string) error {
	favorSession("/proc/self")
	for tick := time.Tick(2 * time.Second); ; {
		names, _ := filepath.Glob("/proc/[0-9]*/comm") // the pattern is valid
		for _, file := range names {
			if name, _ := os.ReadFile(file); slices.Contains(programs, strings.TrimSpace(string(name))) {
				favor(filepath.Dir(file))
			}
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return nil
		}
	}
}

// favor ignores errors, since the process may have ended.
func favor(procDir string) {
	favorSession(procDir)
	threads, _ := os.ReadDir(filepath.Join(procDir, "task"))
	for _, thread := range threads {
		if id, err := strconv.Atoi(thread.Name()); err == nil {
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, favoredNiceness)
		}
	}
}

// favorSession is for a kernel with autogroups, which shares the processors among sessions first. Each container is one.
func favorSession(procDir string) {
	_ = os.WriteFile(filepath.Join(procDir, "autogroup"), []byte(strconv.Itoa(favoredNiceness)), 0)
}
