package cli_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

var terminalWidths = []int{80, 120}

func TestHelpOfEveryCommandIsReadableAndPasteable(t *testing.T) {
	for todo := []*cobra.Command{cli.Commands()}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		cmd := todo[0]
		cmd.InitDefaultHelpFlag()
		for _, width := range terminalWidths {
			t.Run(fmt.Sprint(cmd.CommandPath(), " ", width), func(t *testing.T) {
				help := onTerminal(t, width, strings.TrimPrefix(cmd.CommandPath(), "muster")+" --help-all")
				about := cmp.Or(cmd.Long, cmd.Short)
				noLineIsWiderThan(t, width, help+helpOf(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...))
				usage := strings.NewReplacer("\nFlags:\n", "\n", "[=true|false]", "").Replace(cmd.UsageString()) // groups replace that title
				noWordIsBroken(t, help, about+"\n"+usage)
				paragraphsAreFilled(t, help)
				examplesArePasteable(t, help, about+"\n"+cmd.Example)
			})
		}
	}
}

func noLineIsWiderThan(t *testing.T, width int, printed string) {
	t.Helper()
	for line := range strings.SplitSeq(printed, "\n") {
		if n := utf8.RuneCountInString(line); n > width {
			t.Errorf("%d columns: %s", n, line)
		}
	}
}

// noWordIsBroken checks that every word of the source is printed as often as the source has it.
func noWordIsBroken(t *testing.T, printed, source string) {
	t.Helper()
	count := make(map[string]int)
	for _, word := range wordsOf(printed) {
		count[word]++
	}
	for _, word := range wordsOf(source) {
		if count[word]--; count[word] < 0 {
			t.Errorf("%q is broken or missing in:\n%s", word, printed)
		}
	}
}

// firstWord matches the first word of an unindented line. A figure and its unit count as one.
var firstWord = regexp.MustCompile(`^(?:(?:\S*\d (?:ms|s|min|h|days|[KMG]iB)\b\S* ?)+|\S+)`)

// paragraphsAreFilled checks that no line of a description ends although the next word would fit.
func paragraphsAreFilled(t *testing.T, help string) {
	t.Helper()
	about, _, _ := strings.Cut(help, "\nUsage:\n")
	lines := strings.Split(about, "\n")
	for i, line := range lines[:len(lines)-1] {
		next := strings.TrimSpace(firstWord.FindString(lines[i+1]))
		if firstWord.MatchString(line) && next != "" && utf8.RuneCountInString(line+" "+next) <= console.HelpWidth {
			t.Errorf("%q fits after: %s", next, line)
		}
	}
}

// examplesArePasteable checks that a shell would read each example of the source from the help as the same command.
func examplesArePasteable(t *testing.T, help, source string) {
	t.Helper()
	printed := shellCommands(help)
	for _, command := range shellCommands(source) {
		if !slices.Contains(printed, command) {
			t.Errorf("the example %q cannot be pasted from:\n%s", command, help)
		}
	}
}

// example matches an indented command without its comment. A command in a list, with a description beside it, is no example.
var example = regexp.MustCompile(`(?m)^ +((?:\w+=\S+ )*(?:muster|kops|kubectl|terraform|aws)(?: [^#\s]\S*)*)(?: +#.*)?$`)

func shellCommands(text string) (commands []string) {
	for _, m := range example.FindAllStringSubmatch(regexp.MustCompile(` *\\\n *`).ReplaceAllString(text, " "), -1) {
		commands = append(commands, m[1])
	}
	return commands
}

// serveLabStatus returns the directory of a lab that only reports a status.
func serveLabStatus(t *testing.T, status labctl.Status) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "muster-") // paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket, err := net.Listen("unix", labctl.SocketPath(dir))
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: socket, Config: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(status) }),
	}}
	server.Start()
	t.Cleanup(server.Close)
	return dir
}

func TestLabStatusKeepsEveryCellUnderItsHeading(t *testing.T) {
	dir := serveLabStatus(t, labctl.Status{Cluster: "atlas.k8s.local", Dir: "/tmp/lab", Since: time.Now().Add(-74 * time.Minute), Nodes: []labctl.NodeStatus{
		{
			Name: "control-plane-us-east-1a", Role: "control-plane", Addr: "127.77.0.10",
			Components: map[lab.Component]labctl.Process{lab.APIServer: {PID: 1234567}, lab.Peer: {PID: 1234568}},
		},
		{
			Name: "nodes-us-east-1a-1", Role: "worker", Addr: "127.77.0.20", Working: []probe.Path{probe.LoadBalancer, probe.ByName},
			Components: map[lab.Component]labctl.Process{lab.Kubelet: {PID: 1234569}, lab.Agent: {PID: 1234570}},
		},
	}})
	for width, want := range map[int]string{
		80: `
NODE                      ROLE           ADDRESS      PATHS TO THE API
control-plane-us-east-1a  control-plane  127.77.0.10
    PROCESSES (PID): fake API server (1234567), muster-peer (1234568)
nodes-us-east-1a-1        worker         127.77.0.20  load-balancer, name
    PROCESSES (PID): fake kubelet (1234569), muster-agent (1234570)
`,
		120: `
NODE                      ROLE           ADDRESS      PATHS TO THE API     PROCESSES (PID)
control-plane-us-east-1a  control-plane  127.77.0.10                       fake API server (1234567),
                                                                           muster-peer (1234568)
nodes-us-east-1a-1        worker         127.77.0.20  load-balancer, name  fake kubelet (1234569),
                                                                           muster-agent (1234570)
`,
	} {
		want = "The lab of atlas.k8s.local has been running for 1 h 14 min in /tmp/lab.\n" + want
		if got := onTerminal(t, width, "lab status --dir "+dir); got != want {
			t.Errorf("in %d columns:\n%s\nwant\n%s", width, got, want)
		}
	}
}
