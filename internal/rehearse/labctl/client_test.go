package labctl

import (
	"errors"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
)

func TestASlowLabIsNotAMissingOne(t *testing.T) {
	dir, err := os.MkdirTemp("", "muster-") // paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	call := func(timeout time.Duration) error {
		return Client{Dir: dir}.call(t.Context(), timeout, http.MethodGet, "/status", nil, new(Status))
	}
	if err := call(time.Minute); !errors.Is(err, ErrNoLab) {
		t.Errorf("without a socket: %v", err)
	}
	silent, err := net.Listen("unix", SocketPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, timeout := range []time.Duration{time.Nanosecond, 50 * time.Millisecond} { // before and after it connects
		if err := call(timeout); !errors.Is(err, ErrSlowLab) || errors.Is(err, ErrNoLab) {
			t.Errorf("no answer within %v: %v", timeout, err)
		}
	}
}

func TestAGateNamesTheStallThatKeptItFromPassing(t *testing.T) {
	stalls := stall.History{{Began: time.Now().Add(-30 * time.Second), Lasts: 25 * time.Second}}
	passed, failed := gateResult{journal.Pass, "ready"}, gateResult{journal.Fail, "not ready"}
	if passed.unknownIfStalled(stalls, time.Minute) != passed || failed.unknownIfStalled(nil, time.Minute) != failed {
		t.Error("a pass, or a failure without a stall, was changed")
	}
	if got, want := failed.unknownIfStalled(stalls, time.Minute), (gateResult{journal.Unknown, "not ready; this machine stalled for 25 s of 1 min"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
