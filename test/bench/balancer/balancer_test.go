//go:build bench

// Package balancer compares muster-agent's local balancer with HAProxy in TCP mode: same servers, same clients, same run. It
// prints one line per figure,
//
//	bench NAME VALUE UNIT
//	ratio NAME VALUE [LOW HIGH]
//
// where a ratio is muster's figure over HAProxy's. Each figure is the median of many short rounds, in which the two take
// turns in random order, so that what else the machine does hits both alike. LOW and HIGH bound the ratio with a confidence
// of 95 %. The test fails if a ratio misses its bar.
//
// The ratios to HAProxy differ between machines. To see what a change costs, set BASELINE to the absolute path of an earlier
// muster-agent. It takes part in the same rounds, and muster's figure over its figure is printed, too:
//
//	baseline NAME VALUE [LOW HIGH]
package balancer

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

const (
	rounds        = 61                     // of bulk and of latency
	connectRounds = 151                    // the kernel does most of that work, so the two are close
	turn          = 100 * time.Millisecond // of one route in a round of new connections or of bulk
	workers       = 16
	bulkConns     = 4
	requests      = 1000 // small ones in a turn
)

// clientHello and serverHello stand for the first flights of a TLS handshake, without cryptography: the comparison is of
// proxies, not of signatures.
const (
	clientHello = "\x16\x03\x01\x00\x05hello"
	serverHello = "\x16\x03\x03\x00\x02ok"
)

// TestMain makes the test binary the servers, too.
func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == "servers" {
		fmt.Fprintln(os.Stderr, serve(os.Args[2], os.Args[3]))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// route is a path to the servers.
type route struct {
	name string
	addr string
	proc *proc.Process // nil without a proxy
}

func TestBenchBalancer(t *testing.T) {
	bin := fixture.Env(t, "MUSTER_BIN")
	haproxy := fixture.Command(t, "haproxy", "haproxy")
	b := newTestbed(t)
	addrs := b.servers(3)
	routes := []route{{name: "direct", addr: addrs[0]}, b.haproxy(haproxy, addrs), b.agent("muster", filepath.Join(bin, "muster-agent"), addrs)}
	if path := os.Getenv("BASELINE"); path != "" {
		routes = append(routes, b.agent("baseline", path, addrs))
	}

	t.Run("connections", func(t *testing.T) {
		rates, cpu, made := series{}, map[string]time.Duration{}, map[string]int64{}
		inTurns(connectRounds, routes[1:], func(r route) {
			before := usage(t, r)
			rate, n := connectRate(t, r)
			rates.add(r, rate)
			cpu[r.name] += usage(t, r).CPU - before.CPU // too coarse for one turn
			made[r.name] += n
		})
		if ratio := rates.compare("connections_per_second", "1/s"); ratio < 1 {
			t.Errorf("%.2f of HAProxy's connections, want at least as many", ratio)
		}
		each := series{}
		for _, r := range routes[1:] {
			each.add(r, float64(cpu[r.name].Microseconds())/float64(made[r.name]))
		}
		each.compare("connection_cpu", "us")
	})
	t.Run("bulk", func(t *testing.T) {
		rates := series{}
		inTurns(rounds, routes[1:], func(r route) { rates.add(r, bulk(t, r)) })
		if ratio := rates.compare("bulk_throughput", "MiB/s"); ratio < 1.5 {
			t.Errorf("%.2f of HAProxy's throughput, want at least 1.5", ratio)
		}
	})
	t.Run("latency", func(t *testing.T) {
		middle, p99 := series{}, series{}
		inTurns(rounds, routes, func(r route) {
			took := latencies(t, r)
			middle.add(r, quantile(took, 0.5))
			p99.add(r, quantile(took, 0.99))
		})
		middle.compare("request_median", "us")
		p99.compare("request_p99", "us")
		middle.added().compare("added_median", "us")
		if ratio := p99.added().compare("added_p99", "us"); ratio > 1 {
			t.Errorf("%.2f of what HAProxy adds to the 99th percentile, want at most as much", ratio)
		}
	})
	resident := series{}
	for _, r := range routes[1:] {
		resident.add(r, float64(usage(t, r).RSS)/(1<<20))
	}
	resident.compare("resident_after_load", "MiB")
}

// inTurns gives each route a turn in each round.
func inTurns(rounds int, routes []route, run func(route)) {
	random := fixture.Rand()
	for range rounds {
		for _, i := range random.Perm(len(routes)) {
			run(routes[i])
		}
	}
}

// A series has a figure of each round, by the name of the route.
type series map[string][]float64

func (s series) add(r route, v float64) { s[r.name] = append(s[r.name], v) }

// added returns what the proxies add to the median of the direct route.
func (s series) added() series {
	direct, more := quantile(s["direct"], 0.5), series{}
	for _, proxy := range []string{"haproxy", "baseline", "muster"} {
		for _, v := range s[proxy] {
			more[proxy] = append(more[proxy], max(v-direct, 0.1)) // a ratio needs more than nothing
		}
	}
	return more
}

// compare prints the medians, and returns muster's ratio to HAProxy.
func (s series) compare(name, unit string) float64 {
	for _, route := range []string{"direct", "haproxy", "baseline", "muster"} {
		if values, ok := s[route]; ok {
			fmt.Printf("bench %s_%s %.2f %s\n", name, route, quantile(values, 0.5), unit)
		}
	}
	if _, ok := s["baseline"]; ok {
		s.printRatio("baseline "+name, "baseline")
	}
	return s.printRatio("ratio "+name, "haproxy")
}

// printRatio prints and returns the median of the rounds' ratios of muster to another route.
func (s series) printRatio(label, other string) float64 {
	var ratios []float64
	for i, v := range s["muster"] {
		ratios = append(ratios, v/s[other][i])
	}
	ratio := quantile(ratios, 0.5)
	fmt.Printf("%s %.2f", label, ratio)
	if len(ratios) >= rounds {
		// How many rounds fall below the true median is binomial: this is two standard deviations.
		off := 1 / math.Sqrt(float64(len(ratios)))
		fmt.Printf(" %.2f %.2f", quantile(ratios, 0.5-off), quantile(ratios, 0.5+off))
	}
	fmt.Println()
	return ratio
}

func quantile(values []float64, at float64) float64 {
	return slices.Sorted(slices.Values(values))[int(at*float64(len(values)))]
}

func usage(t *testing.T, r route) proc.Usage {
	t.Helper()
	u, err := r.proc.Usage()
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// connectRate opens connections, each with one exchange, as fast as possible. It returns the number per second and in total.
func connectRate(t *testing.T, r route) (rate float64, n int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), turn)
	defer cancel()
	var done, failed atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for range workers {
		wg.Go(func() {
			buf := make([]byte, len(serverHello))
			for ctx.Err() == nil {
				if err := exchange(r.addr, buf); err != nil {
					failed.Add(1)
				} else {
					done.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if n := failed.Load(); n > 0 {
		t.Errorf("%s: %d connections failed", r.name, n)
	}
	return float64(done.Load()) / time.Since(began).Seconds(), done.Load()
}

func exchange(addr string, buf []byte) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	// Ports in TIME_WAIT would run out within seconds.
	conn.(*net.TCPConn).SetLinger(0)
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.WriteString(conn, clientHello); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, buf)
	return err
}

// bulk downloads over a few connections.
func bulk(t *testing.T, r route) float64 {
	t.Helper()
	var total atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for range bulkConns {
		wg.Go(func() {
			conn, err := net.Dial("tcp", r.addr)
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			conn.SetDeadline(began.Add(turn))
			io.WriteString(conn, clientHello+"bulk\n")
			buf := make([]byte, 256<<10)
			for {
				n, err := conn.Read(buf)
				total.Add(int64(n))
				if err != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	return float64(total.Load()) / (1 << 20) / time.Since(began).Seconds()
}

// latencies sends small requests over one TLS connection, and returns how many microseconds each took.
func latencies(t *testing.T, r route) []float64 {
	t.Helper()
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", r.addr, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatalf("%s: %v", r.name, err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(conn, "GET /echo HTTP/1.1\r\nHost: kubernetes\r\n\r\n")
	buf := make([]byte, 4<<10)
	if _, err := conn.Read(buf); err != nil {
		t.Fatalf("%s: %v", r.name, err)
	}
	request := append(bytes.Repeat([]byte("x"), 199), '\n')
	took := make([]float64, requests)
	for i := range took {
		began := time.Now()
		conn.Write(request)
		if _, err := io.ReadFull(conn, buf[:len(request)]); err != nil {
			t.Fatalf("%s: %v", r.name, err)
		}
		took[i] = float64(time.Since(began)) / float64(time.Microsecond)
	}
	return took
}
