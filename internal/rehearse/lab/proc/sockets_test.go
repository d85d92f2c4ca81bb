package proc

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// The lines are from /proc/net/tcp of Linux, shortened after the inode.
func TestReadingATCPTableStopsAfterItsListeners(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0201927F:0F9F 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 3223569
   1: 0100007F:C2F8 0101927F:192B 06 00000000:00000000 03:000016CC 00000000     0        0 0
`
	got, err := readListeners(io.MultiReader(strings.NewReader(table), iotest.ErrReader(errors.New("read too far"))), "tcp")
	if err != nil || len(got) != 1 || got[0].Local.Port() != 3999 || got[0].Inode != 3223569 {
		t.Errorf("got %v, %v; want the listener on port 3999", got, err)
	}
}
