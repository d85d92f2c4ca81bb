package console

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOutsideATerminalOnlyALongWaitPrintsLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := Streams{Err: Messages(&log)}

		short := s.BeginWait("Reading the cluster")
		time.Sleep(29 * time.Second)
		short.End()

		long := s.BeginWait("Checking the cluster")
		time.Sleep(45 * time.Second)
		long.Show("kOps is previewing the migration (2 previews left)")
		time.Sleep(20 * time.Second)
		long.End()

		const want = "Checking the cluster ... 30 s\nkOps is previewing the migration (2 previews left) ... 1 min\n"
		if log.String() != want {
			t.Errorf("the log has %q, want %q", log.String(), want)
		}
	})
}
