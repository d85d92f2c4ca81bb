package balance_test

import (
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/node/endpoint"
)

var rewrite = flag.Bool("update", false, "rewrite what follows each step of the transcripts; commit only what you understand")

// TestTranscripts plays the transcripts in testdata, on each data path. Each begins with two servers that are up, and three
// clients of A: one asks every 400 ms, one always waits for an answer of six seconds, one is idle. A step is one of
//
//	A|B stops|goes on|is unplugged|is plugged in|closes its listener|exits
//	the checks find A up|draining|down
//	the checks find both down
//	a client connects
//	wait DURATION
//
// and what is indented below it came of it: the balancer's log, and what clients saw.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			for path := range dataPaths {
				t.Run(path, func(t *testing.T) { checkTranscript(t, file, path) })
			}
		})
	}
}

// checkTranscript fails the test unless a transcript plays on a data path as it is written. With -update it rewrites the file.
func checkTranscript(t *testing.T, file, path string) {
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	withPartyOn(t, path, func(t *testing.T, p *scenario) { got = p.play(t, string(want)) })
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// play runs a transcript's steps and returns it with the actual results.
func (p *scenario) play(t *testing.T, transcript string) string {
	time.Sleep(3 * time.Millisecond) // nothing orders what happens in the instant in which a client asks
	began := time.Now()
	p.events.take(began)
	connected := map[*user]string{&p.talks: "the client that asks often", &p.waits: "the client that waits long", &p.rests: "the idle client"}
	var out strings.Builder
	for line := range strings.Lines(transcript) {
		if strings.HasPrefix(line, " ") {
			continue
		}
		out.WriteString(line)
		if line == "\n" || strings.HasPrefix(line, "#") {
			continue
		}
		p.step(t, strings.TrimSpace(line))
		synctest.Wait()
		for u, name := range connected {
			if ended, cut := u.fate(); !ended.IsZero() {
				p.events.add(ended, name+map[bool]string{true: " LOSES A REQUEST", false: " is disconnected between requests"}[cut])
				delete(connected, u)
			}
		}
		out.WriteString(p.events.take(began))
	}
	return out.String()
}

var (
	mishaps = map[string]func(*machine){
		"stops":               func(m *machine) { m.stopped = true },
		"goes on":             func(m *machine) { m.stopped = false },
		"is unplugged":        func(m *machine) { m.away = true },
		"is plugged in":       func(m *machine) { m.away = false },
		"closes its listener": func(m *machine) { m.refuses = true },
		"exits":               func(m *machine) { m.dead = true },
	}
	verdicts = map[string]endpoint.Health{
		"the checks find A up": endpoint.Up, "the checks find A draining": endpoint.Draining, "the checks find A down": endpoint.Down,
	}
)

func (p *scenario) step(t *testing.T, step string) {
	word, rest, _ := strings.Cut(step, " ")
	server := map[string]*machine{"A": &p.victim, "B": &p.other}[word]
	verdict, judged := verdicts[step]
	switch d, err := time.ParseDuration(rest); {
	case word == "wait" && err == nil:
		time.Sleep(d)
	case server != nil && mishaps[rest] != nil:
		server.set(mishaps[rest])
	case judged:
		p.update(t, verdict)
	case step == "the checks find both down":
		both := []netip.AddrPort{first, second}
		update(t, p.Balancer, mixedSet(t, map[endpoint.Source][]netip.AddrPort{endpoint.Self: both}, both))
	case step == "a client connects":
		go p.visit()
	default:
		t.Errorf("unknown step %q", step)
	}
}

// visit is a client that leaves once its hello is answered.
func (p *scenario) visit() {
	near := p.connect()
	defer near.Close()
	io.WriteString(near, hello)
	outcome := "the new client is served"
	if _, err := io.ReadFull(near, make([]byte, 6)); err != nil {
		outcome = "the new client IS TURNED AWAY"
	}
	p.events.add(time.Now(), outcome)
}

// A chronicle has what happened, and when. Safe for concurrent use.
type chronicle struct {
	mu     sync.Mutex
	events []event
}

type event struct {
	at   time.Time
	what string
}

func (c *chronicle) add(at time.Time, what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, event{at, what})
}

// take returns the events since the last call; those of one instant in the order of the alphabet.
func (c *chronicle) take(began time.Time) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var lines []string
	for _, e := range c.events {
		lines = append(lines, fmt.Sprintf("  %6.2fs  %s\n", e.at.Sub(began).Seconds(), e.what))
	}
	c.events = nil
	slices.Sort(lines)
	return strings.NewReplacer(first.String(), "A", second.String(), "B").Replace(strings.Join(lines, ""))
}

func (c *chronicle) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(c, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

var (
	clientAddr = regexp.MustCompile(` client=("[^"]*"|\S+)`)
	// twoFailures are written with B first: nothing orders dials that time out in the same instant.
	twoFailures = regexp.MustCompile(`"(` + first.String() + `: [^;"]*); ([^"]*)"`)
)

// Write takes a line of the log.
func (c *chronicle) Write(line []byte) (int, error) {
	_, bySource, _ := strings.Cut(strings.TrimSpace(string(line)), " msg=")
	if !strings.HasPrefix(bySource, `"socket options"`) { // Unix sockets have no TCP options
		c.add(time.Now(), "log: "+twoFailures.ReplaceAllString(clientAddr.ReplaceAllString(bySource, ""), `"$2; $1"`))
	}
	return len(line), nil
}
