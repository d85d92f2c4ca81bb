package keyboard

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A connection delivers pieces of input, the first at once and each further one after a pause.
type connection struct {
	pieces []string
	pause  time.Duration
	due    time.Time
}

func (c *connection) read(timeout time.Duration) (string, error) {
	if len(c.pieces) == 0 || time.Until(c.due) > timeout {
		time.Sleep(timeout)
		return "", nil
	}

	time.Sleep(time.Until(c.due))
	piece := c.pieces[0]
	c.pieces, c.due = c.pieces[1:], time.Now().Add(c.pause)

	return piece, nil
}

func TestWhereABurstEnds(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name     string
		pieces   []string
		pause    time.Duration
		wantLeft int // pieces
		wantTook time.Duration
	}{
		{name: "without input, nothing waits"},
		{name: "a key", pieces: []string{"p"}, wantTook: 300 * ms},
		{name: "two keys of a person", pieces: []string{"q", "y"}, pause: 400 * ms, wantLeft: 1, wantTook: 300 * ms},
		{name: "a paste, byte by byte", pieces: strings.Split("q|jq", ""), pause: 250 * ms, wantTook: 1750 * ms},
		{name: "a paste whose last piece is a key", pieces: []string{"kubectl get nodes | j", "q"}, pause: 900 * ms, wantTook: 1900 * ms},
		{name: "a key after a paste", pieces: []string{"kubectl", "q"}, pause: 1100 * ms, wantLeft: 1, wantTook: time.Second},
		{name: "a marked paste that stalls", pieces: []string{pasteBegins + "j", "q", pasteEnds}, pause: 4 * time.Second, wantTook: 9 * time.Second},
		{name: "marks in pieces", pieces: strings.Split(pasteBegins+"q"+pasteEnds, ""), pause: 100 * ms, wantTook: 2200 * ms},
		{name: "a paste whose last mark is lost", pieces: []string{pasteBegins + "jq"}, wantTook: 5 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := connection{pieces: tt.pieces, pause: tt.pause}
				start := time.Now()

				_, err := readBurst(c.read, burst{})
				if took := time.Since(start); err != nil || len(c.pieces) != tt.wantLeft || took != tt.wantTook {
					t.Errorf("after %s, %q is left, with error %v; want %d pieces after %s", took, c.pieces, err, tt.wantLeft, tt.wantTook)
				}
			})
		})
	}
}

func TestInputThatNeverPausesIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		yes := func(time.Duration) (string, error) {
			time.Sleep(time.Millisecond)
			return "y\n", nil
		}

		if _, err := readBurst(yes, burst{}); !errors.Is(err, ErrEndless) {
			t.Errorf("got %v, want %v", err, ErrEndless)
		}
	})
}
