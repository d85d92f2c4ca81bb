package address

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/testing/addresstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// TestMain makes the test binary each program that runs on the nodes, too.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || strings.HasPrefix(os.Args[1], "-test.") {
		os.Exit(m.Run())
	}
	switch args := os.Args[2:]; os.Args[1] {
	case netns.HoldVerb:
		fmt.Println(netns.HoldMain(args))
	case netns.EnterVerb:
		fmt.Println(netns.EnterMain(args))
	case "serve":
		fmt.Println(serve(args[0]))
	case "aws":
		fmt.Println(forwardAWS(args[0]))
	case "agent":
		os.Exit(daemon.Main("muster-agent", nil, args, os.Stdout, os.Stderr))
	}
}

// awsAt is where a node finds the test's AWS, on its own loopback.
const awsAt = "127.0.0.1:8000"

// forwardAWS forwards a node's requests to the test's AWS at a Unix socket.
func forwardAWS(socket string) error {
	aws := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: awsAt})
	aws.Transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }}
	return http.ListenAndServe(awsAt, aws)
}

// serve is a node's HTTPS server, which responds to each path with its name.
func serve(name string) error {
	l, err := net.Listen("tcp", ":443")
	if err != nil {
		return err
	}
	serveTLS(l, name)
	select {}
}

func serveTLS(l net.Listener, name string) *httptest.Server {
	server := &httptest.Server{Listener: l, Config: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, name) }),
	}}
	server.StartTLS()
	return server
}

// site is a switch with two nodes that may own one floating IP, and a worker, which is their witness.
type site struct {
	*testing.T
	network    *netns.Network
	supervisor *proc.Supervisor
	self, dir  string
	addr       netip.Addr
	vpc        *addresstest.VPC // nil on a link
	worker     *netns.Node
	a, b       *member
}

type member struct {
	*netns.Node
	daemon, server *proc.Process
}

func newSite(t *testing.T, addr string, onAWS bool) *site {
	s := &site{T: t, supervisor: proc.New(nil), addr: netip.MustParseAddr(addr)}
	var err error
	s.dir, err = os.MkdirTemp("", "address") // t.TempDir is too long for a socket
	s.must(err)
	s.Cleanup(func() { os.RemoveAll(s.dir) })
	s.self, err = os.Executable()
	s.must(err)
	s.network, err = netns.New(netns.Config{Supervisor: s.supervisor, Self: s.self})
	s.must(err)
	s.background(s.supervisor.Run)
	s.background(s.network.Run)
	if onAWS {
		s.vpc = &addresstest.VPC{}
	}
	if s.worker = s.node("worker"); s.addr.Is6() && !s.worker.IPv6.IsValid() {
		fixture.Missing(t, "this kernel has no IPv6")
	}
	s.a, s.b = s.member("a"), s.member("b")
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// background runs something until the test ends, before what was started earlier ends.
func (s *site) background(run func(context.Context) error) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	s.Cleanup(func() { stop(); running.Wait() })
}

func (s *site) node(name string) *netns.Node {
	n, err := s.network.AddNode(s.Context(), netns.NodeSpec{Name: name, HostsFile: filepath.Join(s.dir, name+".hosts")})
	s.must(err)
	return n
}

func (s *site) member(name string) *member {
	m, socket := &member{Node: s.node(name)}, filepath.Join(s.dir, name+".sock")
	if s.vpc != nil {
		l, err := net.Listen("unix", socket)
		s.must(err)
		server := &http.Server{Handler: s.vpc.Instance(name, m.IPv4.String())}
		go server.Serve(l)
		s.Cleanup(func() { server.Close() })
		s.start(m, "aws", socket)
	}
	m.server = s.start(m, "serve", name)
	return m
}

func (s *site) start(m *member, args ...string) *proc.Process {
	p, err := s.supervisor.Start(s.Context(), proc.Spec{
		Name: m.Name, Path: s.self, Args: args, Wrap: m.Wrap, Env: addresstest.Environ("http://" + awsAt), LogFile: filepath.Join(s.dir, m.Name+"."+args[0]),
	})
	s.must(err)
	s.Cleanup(func() {
		if p.Kill(); s.Failed() {
			s.Logf("%s on %s:\n%s", args[0], m.Name, p.Tail(20))
		}
	})
	return p
}

// startDaemon starts a node's floating IP daemon.
func (s *site) startDaemon(m *member) {
	on := []string{"--on", "link", "--witness", s.worker.IPv4.String()}
	switch {
	case s.vpc != nil:
		on = []string{"--on", "aws"}
	case s.addr.Is6():
		on[3] = s.worker.IPv6.String()
	}
	m.daemon = s.start(m, append([]string{"agent", "hold", "--address", s.addr.String()}, on...)...)
}

func (s *site) ip(n *netns.Node, args ...string) string {
	out, err := exec.Command("nsenter", append([]string{"-n", "-t", fmt.Sprint(n.Holder().PID()), "ip"}, args...)...).Output()
	s.must(err)
	return string(out)
}

// has asks a node's kernel whether it has the address.
func (s *site) has(m *member) bool {
	return s.ip(m.Node, "address", "show", "to", s.addr.String()) != ""
}

// server returns the name of the node that the worker reaches at the address.
func (s *site) server() string {
	if s.vpc != nil {
		s.ip(s.worker, "neighbour", "flush", "all") // a VPC needs no announcement, and the switch stands for one
	}
	ctx, cancel := context.WithTimeout(s.Context(), time.Second)
	defer cancel()
	conn, err := s.worker.Dial(ctx, "tcp", netip.AddrPortFrom(s.addr, 443).String())
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	io.WriteString(secure, "GET / HTTP/1.0\r\n\r\n")
	response, _ := io.ReadAll(secure)
	_, name, _ := strings.Cut(string(response), "\r\n\r\n")
	return name
}

// until waits for a condition. Meanwhile no two nodes on a link may have the address.
func (s *site) until(what string, condition func() bool) {
	s.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(250 * time.Millisecond) {
		switch {
		case s.vpc == nil && s.has(s.b) && s.has(s.a) && s.has(s.b):
			s.Fatalf("both nodes have %s before %s", s.addr, what)
		case condition():
			return
		case time.Now().After(deadline):
			s.Fatalf("it never came to pass that %s", what)
		}
	}
}

// serves reports whether the worker reaches a node at the address.
func (s *site) serves(m *member) bool { return s.has(m) && s.server() == m.Name }

// yields reports whether a node does not have the address, and knows that another has.
func (s *site) yields(m *member) bool {
	last := fmt.Sprint(m.daemon.Tail(1))
	return strings.Contains(last, "does not own") && (strings.Contains(last, "has it") || strings.Contains(last, "another node serves")) && !s.has(m)
}

// settle waits until one node serves and the other yields, and calls that one a.
func (s *site) settle() {
	s.Helper()
	s.until("one node serves and the other yields", func() bool {
		if s.yields(s.a) {
			s.a, s.b = s.b, s.a
		}
		return s.yields(s.b) && s.serves(s.a)
	})
}
