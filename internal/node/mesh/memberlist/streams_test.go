package memberlist

import (
	"io"
	"log"
	"net"
	"net/netip"
	"testing"
	"time"
)

// Whoever reaches the port, without any key, sends what upstream would keep in memory.
func TestStreamsOfNonMembersAreBounded(t *testing.T) {
	network, err := newBoundedTransport(netip.MustParseAddrPort("127.0.0.1:0"), log.New(io.Discard, "", 0), func(netip.Addr) bool { return false })
	if err != nil {
		t.Fatal(err)
	}
	at := (&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: network.GetAutoBindPort()}).String()
	var taken []net.Conn
	for range 3 * maxStreamsPerSource {
		conn, err := net.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		patience := 50 * time.Millisecond // for a stream that must not come
		if len(taken) < maxStreamsPerSource {
			patience = 20 * time.Second
		}
		select {
		case stream := <-network.StreamCh():
			taken = append(taken, stream)
		case <-time.After(patience):
		}
	}
	if len(taken) != maxStreamsPerSource {
		t.Errorf("%d streams of one address are open, want %d", len(taken), maxStreamsPerSource)
	}
	for _, stream := range taken {
		stream.Close()
		stream.Close()
	}

	sender, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = io.CopyN(sender, zeros{}, 2*maxStream) // cut short by the other side
		sender.Close()
	}()
	select {
	case stream := <-network.StreamCh():
		if n, err := io.Copy(io.Discard, stream); err == nil || n != maxStream {
			t.Errorf("%d bytes of a stream are read (%v), want %d", n, err, maxStream)
		}
		stream.Close()
	case <-time.After(5 * time.Second):
		t.Error("no stream comes through after others have ended")
	}
	if network.all != 0 || network.nonMembers != 0 || len(network.open) != 0 {
		t.Errorf("%d streams are counted for ever", network.all)
	}
	if err := network.Shutdown(); err != nil {
		t.Error(err)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
