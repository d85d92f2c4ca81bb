package balance_test

import (
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance"
)

// Events are edge-triggered: none follows the one that brings both.
func TestAnEndThatComesWithTheFirstAnswerIsPassedOn(t *testing.T) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	ln.SetDeadline(time.Now().Add(patience))
	b := balance.NewForTest(balance.TestConfig{StaggerDelay: patience})
	update(t, b, set(t, ln.Addr().(*net.TCPAddr).AddrPort()))
	client := dialAndSend(t, start(t, b), hello)
	server, err := ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	raw, err := server.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) }) // one packet
	hears(server)
	io.WriteString(server, willing)
	server.Close()
	client.SetDeadline(time.Now().Add(patience))
	if got, err := io.ReadAll(client); err != nil || string(got) != willing {
		t.Errorf("got %q, %v; want the answer and its end", got, err)
	}
}
