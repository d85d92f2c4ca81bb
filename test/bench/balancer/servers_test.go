//go:build bench

package balancer

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/muster-dev/muster/internal/testing/testca"
)

// serve runs the servers.
func serve(addrs, dir string) error {
	cert, err := tls.LoadX509KeyPair(filepath.Join(dir, testca.Cert), filepath.Join(dir, testca.Key))
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /echo", echo)
	failed := make(chan error)
	for addr := range strings.SplitSeq(addrs, ",") {
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			return err
		}
		tlsConns := &chanListener{Listener: ln, conns: make(chan net.Conn)}
		server := &http.Server{Handler: mux, TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert}}}
		go func() { failed <- server.ServeTLS(tlsConns, "", "") }()
		go func() {
			for {
				conn, err := ln.Accept()
				if err != nil {
					failed <- err
					return
				}
				go dispatch(conn, tlsConns.conns)
			}
		}()
	}
	return <-failed
}

// chanListener is a listener for connections from a channel.
type chanListener struct {
	net.Listener
	conns chan net.Conn
}

func (p *chanListener) Accept() (net.Conn, error) { return <-p.conns, nil }

// peekedConn is a connection with data that was read already.
type peekedConn struct {
	net.Conn
	in io.Reader
}

func (b peekedConn) Read(p []byte) (int, error) { return b.in.Read(p) }

// dispatch responds to clientHello and passes real TLS on.
func dispatch(conn net.Conn, tlsConns chan<- net.Conn) {
	first := make([]byte, len(clientHello))
	if _, err := io.ReadFull(conn, first); err != nil {
		conn.Close()
		return
	}
	if string(first) != clientHello {
		tlsConns <- peekedConn{conn, io.MultiReader(bytes.NewReader(first), conn)}
		return
	}
	defer conn.Close()
	io.WriteString(conn, serverHello)
	if n, _ := conn.Read(first); n == 0 {
		return
	}
	block := make([]byte, 256<<10)
	for {
		if _, err := conn.Write(block); err != nil {
			return
		}
	}
}

func echo(w http.ResponseWriter, _ *http.Request) {
	conn, lines, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	for {
		line, err := lines.ReadSlice('\n')
		if err != nil {
			return
		}
		if _, err := conn.Write(line); err != nil {
			return
		}
	}
}
