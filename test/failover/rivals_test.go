package failover

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// A rival is another balancer on the same worker, with clients of its own, which lives through the same faults.
type rival struct {
	testbed *testbed
	name    string
	addr    string
	path    string // of the program
	process *proc.Process
	clients *proc.Process
}

// kubespray has the values that kubespray gives HAProxy on workers (kubernetes-sigs/kubespray,
// roles/kubernetes/node/templates/loadbalancer/haproxy.cfg.j2). It asks /healthz there; here /readyz, which tells it more.
const kubespray = `
global
    maxconn 4000
defaults
    mode tcp
    retries 5
    option redispatch
    timeout queue 5m
    timeout connect 30s
    timeout client 5m
    timeout server 15m
    timeout check 30s
listen api
    bind %s
    balance leastconn
    option httpchk GET /readyz
    http-check expect status 200
    default-server inter 15s downinter 15s rise 2 fall 2 slowstart 60s maxconn 1000 maxqueue 256
%s`

// tuned is HAProxy for the fastest failover that its manual offers: checks each second, a user timeout, and sessions of a
// server that is down are shut down.
const tuned = `
global
    maxconn 4000
defaults
    mode tcp
    option redispatch 1
    retries 3
    option clitcpka
    option srvtcpka
    srvtcpka-idle 1s
    srvtcpka-intvl 1s
    srvtcpka-cnt 3
    timeout queue 10s
    timeout connect 1s
    timeout client 1h
    timeout server 1h
    timeout check 1s
listen api
    bind %s
    balance leastconn
    option httpchk GET /readyz
    http-check expect status 200
    default-server inter 1s fastinter 500ms downinter 1s rise 1 fall 2 tcp-ut 3s on-marked-down shutdown-sessions
%s`

// addRivals puts HAProxy beside muster-agent, as kubespray runs it and tuned.
func (w *testbed) addRivals() {
	w.t.Helper()
	haproxy := fixture.Command(w.t, "haproxy", "haproxy")
	var servers strings.Builder
	for i, m := range w.servers[:3] {
		fmt.Fprintf(&servers, "    server s%d %s check check-ssl verify none\n", i+1, m.addr())
	}
	for i, kind := range []struct{ name, config string }{{"haproxy-kubespray", kubespray}, {"haproxy-tuned", tuned}} {
		r := &rival{testbed: w, name: kind.name, addr: fmt.Sprintf("127.0.0.1:%d", 6445+i), path: haproxy}
		if err := os.WriteFile(w.path(r.name+".cfg"), fmt.Appendf(nil, kind.config, r.addr, servers.String()), 0o600); err != nil {
			w.t.Fatal(err)
		}
		r.start()
		w.rivals = append(w.rivals, r)
	}
	for _, r := range w.rivals {
		r.waitServed()
	}
}

func (r *rival) start() {
	w := r.testbed
	r.process = w.start(r.name, r.path, w.worker, "-db", "-f", w.path(r.name+".cfg"))
	r.clients = w.start(r.name+"-clients", w.self, w.worker, "clients", r.addr, w.path(testca.CA), strconv.Itoa(w.lasting), r.socket())
}

func (r *rival) socket() string { return r.testbed.path(r.name + ".sock") }

// restart spreads the connections over all servers again.
func (r *rival) restart() {
	r.testbed.t.Helper()
	for _, p := range []*proc.Process{r.clients, r.process} {
		if err := p.Kill(); err != nil {
			r.testbed.t.Fatal(err)
		}
		<-p.Exited()
	}
	r.start()
}

func (r *rival) report(s since) (got report, err error) {
	return got, post(r.testbed.t.Context(), r.socket(), "/report", s, &got)
}

// waitServed waits until all long-lived connections work.
func (r *rival) waitServed() {
	r.testbed.t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(200 * time.Millisecond) {
		if got, err := r.report(since{After: began}); err == nil && got.Unusable == 0 {
			return
		}
	}
	r.testbed.t.Fatalf("%s does not serve:\n%s", r.name, r.process.Tail(10))
}

// rivalPatience is how long a rival may take until its connections work again. One that needs longer is not waited for.
const rivalPatience = 12 * time.Second

// never is the recovery of a rival that was not waited for.
const never = math.MaxInt32

// recovery waits until the rival's connections work again.
func (r *rival) recovery(s since) report {
	r.testbed.t.Helper()
	for ; ; time.Sleep(50 * time.Millisecond) {
		got, err := r.report(s)
		switch {
		case err != nil:
			r.testbed.t.Fatal(err)
		case got.Unusable == 0:
			return got
		case time.Since(s.Moment) > rivalPatience:
			got.Recovery = never
			return got
		}
	}
}

// summarize makes one report for each balancer of those of several rounds.
func summarize(rounds [][]report) []report {
	all := make([]report, len(rounds[0]))
	for i := range all {
		var times []int64
		var lost []int
		for _, round := range rounds {
			times, lost = append(times, round[i].Recovery), append(lost, round[i].Lost)
			all[i].FailedNew += round[i].FailedNew
			all[i].Cut += round[i].Cut
		}
		slices.Sort(times)
		slices.Sort(lost)
		all[i].Recovery, all[i].Lost = times[len(rounds)/2], lost[len(rounds)/2]
	}
	return all
}

// compare prints how muster-agent, which is first, and its rivals came through a fault.
func (w *testbed) compare(row string, all []report) {
	if len(all) == 1 {
		return
	}
	figures := func(r report) string { return fmt.Sprintf("%s %d %d %d", r.time(), r.FailedNew, r.Cut, r.Lost) }
	fmt.Println("compare", row, "muster-agent", figures(all[0]))
	for i, r := range all[1:] {
		fmt.Println("compare", row, w.rivals[i].name, figures(r), standing(all[0], r))
	}
}

// printRounds prints the time of each round, which a median hides.
func (w *testbed) printRounds(row string, rounds [][]report) {
	if len(rounds) == 1 {
		return
	}
	for i := range rounds[0] {
		words := []string{"rounds", row, "muster-agent"}
		if i > 0 {
			words[2] = w.rivals[i-1].name
		}
		for _, round := range rounds {
			words = append(words, round[i].time())
		}
		fmt.Println(strings.Join(words, " "))
	}
}

func (r report) time() string {
	if r.Recovery == never {
		return "never"
	}
	return strconv.FormatInt(r.Recovery, 10)
}

// standing is "worse" if any figure is. Times within slowPing are equal: clients report no shorter trouble at all.
func standing(own, other report) string {
	behind := func(a, b report) bool {
		return a.Recovery > b.Recovery+slowPing.Milliseconds() || a.FailedNew > b.FailedNew || a.Cut > b.Cut
	}
	switch {
	case behind(own, other):
		return "worse"
	case behind(other, own):
		return "better"
	default:
		return "equal"
	}
}
