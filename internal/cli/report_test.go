package cli_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"os"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/crypto/ssh"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// migrated MANIFEST STATE leaves in a state store what a migration leaves that
// was carried out to its end: its plan, and a journal.
func migrated(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: migrated MANIFEST STATE")
	}
	file, write := begun(ts, args[0], args[1], "ada@laptop", plan.Options{})
	ts.Setenv("RUN", runstate.RunID(file))
	write(journal.Entry{Kind: journal.Begun}, journal.BegunDetail{Plan: file.ID, MusterVersion: "1.0.0", Pass: 1, Direction: journal.Forward})
	for _, s := range file.Steps {
		key := journal.StepKey(s)
		write(journal.Entry{Kind: journal.Intent, Step: key, Action: "a"}, journal.IntentDetail{What: s.Title})
		write(journal.Entry{Kind: journal.Gate, Step: key, Action: "a", Result: "pass"}, journal.GateDetail{Name: "as it should be", Reason: "<seen>"})
		write(journal.Entry{Kind: journal.Outcome, Step: key, Action: "a", Result: "done"}, journal.OutcomeDetail{Availability: []probe.Availability{
			{Path: probe.LoadBalancer, ProbeSource: "operator", Sent: 10, Longest: 12.5, Timeline: []probe.Cell{{At: time.Now().Unix(), Sent: 10}}}}})
		write(journal.Entry{Kind: journal.Outcome, Step: key, Result: "done"}, journal.OutcomeDetail{})
	}
	write(journal.Entry{Kind: journal.Ended, Result: runstate.EndedDone}, journal.EndedDetail{})
}

// signingkeys creates a script's keys: key and key.pub, an unrelated other.pub, the file signers, which lists the first
// key, and the file strangers, which does not.
func signingkeys(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: signingkeys")
	}
	write := func(name, text string) { ts.Check(os.WriteFile(ts.MkAbs(name), []byte(text), 0o600)) }
	var lines []string
	for _, name := range []string{"key", "other"} {
		public, private, err := ed25519.GenerateKey(rand.Reader)
		ts.Check(err)
		key, err := ssh.NewPublicKey(public)
		ts.Check(err)
		block, err := ssh.MarshalPrivateKey(private, "made for a test")
		ts.Check(err)
		lines = append(lines, string(ssh.MarshalAuthorizedKey(key)))
		write(name, string(pem.EncodeToMemory(block)))
		write(name+".pub", lines[len(lines)-1])
	}
	write("signers", `ada@example.org namespaces="muster-report" `+lines[0])
	write("strangers", `ada@example.org namespaces="git" `+lines[0]+"bob@example.org "+lines[1])
}
