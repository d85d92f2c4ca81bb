//go:build linux

package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// The operator of these scenarios types nothing but muster migrate, its answers, and the commands that it prints.

func migrateWithOneCommand(c *cluster) {
	laptop, stillWorks := c.newDesk("laptop"), c.rememberCredentials()
	laptop.migrateToTheEnd()
	stillWorks()
	c.wantMigrated()
}

// rollBackAndMigrateWithOneCommand rolls back from the last approval that allows it, and then migrates to the end.
func rollBackAndMigrateWithOneCommand(c *cluster) {
	laptop, stillWorks := c.newDesk("laptop"), c.rememberCredentials()
	c.wantUndisturbed(c.measure("forward", func() { laptop.migrateUntil("scrub") }), c.controlPlaneNodes, len(c.workerImages))
	c.wantUndisturbed(c.measure("rollback", laptop.rollBackToTheEnd), c.controlPlaneNodes, len(c.workerImages))
	c.wantRolledBack()

	c.awaitHealthy(c.oldKops()) // that check has replaced a control-plane node
	laptop.migrateToTheEnd()
	stillWorks()
	c.wantMigrated()
}

// migrateUntil agrees to every question of muster migrate, and puts off the approval of a step.
func (d desk) migrateUntil(step string) {
	term := d.migrate()
	for {
		question := term.Expect(anyQuestion)
		if isApproval(question) && d.waitsAt(step) {
			break
		}
		d.agree(term, question)
	}

	term.Type("later\n")
	term.WantExit(exitYourTurn)
	d.wantOnlyUsualQuestions(term)
}

// rollBackToTheEnd types README's command for a rollback, and agrees to every question.
func (d desk) rollBackToTheEnd() {
	term := d.startMuster("rollback", clusterName)
	for {
		line := term.Expect(anyQuestion + "|" + rollbackPrompt + "$|^" + rolledBackTitle)
		if strings.HasPrefix(line, rolledBackTitle) {
			break
		}
		d.agree(term, line)
	}

	term.WantExit(0)
	d.wantOnlyUsualQuestions(term)
	for _, line := range term.Lines() {
		d.wantNoNodeLeft(line)
	}
}

// agree answers a question with yes, or with the cluster's name if it asks for that. It declines the direct way.
func (d desk) agree(term *ptytest.Session, question string) {
	d.logf("muster asks: %s", question)
	answer := "yes"
	if strings.HasSuffix(question, namePrompt) || strings.HasSuffix(question, rollbackPrompt) {
		answer = d.name
	}
	if question == directWayQuestion {
		answer = "no"
	}
	term.Type(answer + "\n")
}

// migrateAndUpgrade then upgrades to kOps 1.37 with the command on Muster's last screen.
func migrateAndUpgrade(c *cluster) {
	laptop, stillWorks := c.newDesk("laptop"), c.rememberCredentials()
	upgrade := printedCommand(laptop.migrateToTheEnd(), "muster migrate")
	if !strings.Contains(upgrade, "--to-kops 1.37") {
		c.Fatal("the last screen has no command for the upgrade to kOps 1.37")
	}
	c.wantWithoutGossip(c.newKops())

	m := c.measure("upgrade", func() {
		term := ptytest.Start(c.T, laptop.typeMigrate(upgrade))
		laptop.keepScreen(term)
		laptop.answerToTheEnd(term, laptop.validateIfAsked)
		laptop.wantOnlyUsualQuestions(term)
	})
	c.wantUndisturbed(m, c.controlPlaneNodes, len(c.workerImages))

	stillWorks()
	c.wantMigratedBy(kops137)
}

// migrateToTheEnd migrates the cluster, checks that its nodes were not disturbed, and returns the last screen.
func (d desk) migrateToTheEnd() (lastScreen string) {
	m := d.measure("migrate", func() {
		term := d.migrate()
		lastScreen = d.answerToTheEnd(term, d.validateIfAsked)
		d.wantOnlyUsualQuestions(term)
	})

	d.wantUndisturbed(m, d.controlPlaneNodes, len(d.workerImages))
	return lastScreen
}

// wantOnlyUsualQuestions checks that a migration has asked only for downloads, the direct way, the cluster's name and approvals.
func (d desk) wantOnlyUsualQuestions(term *ptytest.Session) {
	answered := regexp.MustCompile(`(?m)^(.*\[\w+(?:/\w+)+\]) \w+$`)
	download := regexp.MustCompile(downloadQuestion)

	for _, match := range answered.FindAllStringSubmatch(term.String(), -1) {
		question := match[1]
		if !isApproval(question) && !download.MatchString(question) && question != directWayQuestion {
			d.Errorf("muster migrate has asked a question that a healthy cluster does not get: %s", question)
		}
	}
}

// migrateOnTwoMachines interrupts the run while its canary boots. The run then removes the canary, which is one instance more to
// terminate.
func migrateOnTwoMachines(c *cluster) {
	c.wantUndisturbed(c.measure("migrate", func() {
		laptop := c.newDesk("laptop")
		term := laptop.migrate()
		for question := ""; !strings.HasSuffix(question, namePrompt); {
			question = term.Expect(anyQuestion)
			laptop.agree(term, question)
		}
		c.await("the canary", 2*bootTimeout, func() error {
			if len(c.running(worker)) == len(c.workerImages) {
				return errors.New("it is not launched")
			}
			return nil
		})
		term.Type(ptytest.CtrlC)
		term.WantExit(130)
		c.must(os.RemoveAll(scratch("laptop")))

		desktop := c.newDesk("desktop")
		desktop.answerToTheEnd(desktop.migrate(), desktop.validateIfAsked)
	}), c.controlPlaneNodes, len(c.workerImages)+1)
	c.wantMigrated()
}

// The scenarios know only these words of muster migrate's screens.
const (
	namePrompt        = `name to start, or "no" to cancel:`
	rollbackPrompt    = `name to roll back, or "no" to cancel:`
	rolledBackTitle   = "Rolled back."
	approvalEnd       = "/later]"
	lastScreenTitle   = "Done:"
	downloadQuestion  = `^Download from .*\[yes/no\]$`
	directWayQuestion = "Go straight to kOps 1.37? [yes/no]"
	changeQuestion    = `\[keep/change/stop\]$`
	anyQuestion       = `\[yes(/\w+)+\]$|` + namePrompt + `$`
)

// isApproval tells the question of an approval from the one with which a stopped run continues.
func isApproval(question string) bool {
	return strings.HasSuffix(question, approvalEnd) && !strings.HasPrefix(question, "Continue?")
}

// answerToTheEnd agrees to every question, checks that the command succeeds, and returns its last screen. Before each approval it
// calls beforeApproval with what the terminal has shown since the previous answer.
func (d desk) answerToTheEnd(term *ptytest.Session, beforeApproval func(screen string)) (lastScreen string) {
	for seen, approvals := 0, 0; ; {
		line := term.Expect(anyQuestion + "|^" + lastScreenTitle)
		if strings.HasPrefix(line, lastScreenTitle) {
			term.WantExit(0)
			if approvals == 0 {
				d.Error("muster migrate has asked for no approval")
			}
			return strings.Join(term.Lines()[seen:], "\n")
		}
		lines := term.Lines()
		if isApproval(line) {
			approvals++
			beforeApproval(strings.Join(lines[seen:], "\n"))
		}
		seen = len(lines)
		d.agree(term, line)
	}
}

// validateIfAsked runs the kops validate cluster that an approval's screen shows, if it shows one.
func (d desk) validateIfAsked(screen string) {
	words := regexp.MustCompile(`\S*kops\S* validate`).FindString(screen) // the binary may be one that Muster has downloaded
	if command := printedCommand(screen, words); words != "" && command != "" {
		d.paste(command + " --wait 2m") // kOps prints each attempt that fails
	}
}

// printedCommand returns the first indented command on a screen that begins with some words, without its comment. It returns ""
// if there is none.
func printedCommand(screen, words string) string {
	command := regexp.MustCompile(`(?m)^ +` + regexp.QuoteMeta(words) + ` (.*\\\n)*.*`).FindString(screen)
	command, _, _ = strings.Cut(command, " #")
	return strings.TrimSpace(command)
}

// wantWords checks that a text has some phrases, wherever its lines are broken.
func (c *cluster) wantWords(what, text string, phrases ...string) {
	c.Helper()
	for _, phrase := range phrases {
		if !strings.Contains(unfold(text), phrase) {
			c.Errorf("%s does not say %q:\n%s", what, phrase, text)
		}
	}
}

// unfold returns a text as one line.
func unfold(text string) string { return strings.Join(strings.Fields(text), " ") }

// paste runs a command line, which has to succeed.
func (d desk) paste(line string) {
	d.follow(d.shellCommand(line), func(string) {})
}

func (d desk) shellCommand(line string) *exec.Cmd {
	cmd := d.command("/bin/sh", "-c", line)
	cmd.Env, cmd.Dir = d.env, d.home
	return cmd
}

// typeMigrate returns a muster migrate that Muster has printed, with the scenario's soak.
func (d desk) typeMigrate(printed string) *exec.Cmd {
	return d.shellCommand("exec " + printed + " " + strings.Join(d.soakFlags(), " "))
}

// A desk is an operator's machine, with nothing in PATH but Muster, one kOps and perhaps kubectl. Muster downloads each other kOps
// that it needs.
type desk struct {
	*cluster
	home string
	env  []string
}

func (c *cluster) newDesk(name string) desk {
	kops := c.newKops()
	if c.kops137InPath {
		kops = kops137
	}

	d := c.newDeskWith(name, kops)
	d.paste("kops export kubeconfig " + clusterName + " --admin")
	return d
}

// newDeskWith returns a desk that has some kOps, and no kubeconfig yet.
func (c *cluster) newDeskWith(name, kops string) desk {
	d := desk{cluster: c, home: scratch(name)}
	c.must(os.MkdirAll(d.home+"/bin", 0o755))
	c.must(os.Symlink(kops, d.home+"/bin/kops"))
	if c.kubectlInPath {
		c.must(os.Symlink(kubectl, d.home+"/bin/kubectl"))
	}

	d.env = append(os.Environ(), "HOME="+d.home, "PATH="+d.home+"/bin", "KOPS_CLUSTER_NAME=", "MUSTER_KOPS_MIRROR="+d.serveKopsReleases())
	return d
}

// serveKopsReleases serves the kops binaries as a mirror does, and returns its URL. They are compiled here, so it installs a copy
// of Muster that has their checksums in place of those of the releases.
func (d desk) serveKopsReleases() string {
	program, err := os.ReadFile(muster)
	d.must(err)
	mux := http.NewServeMux()
	versionOf := func(path string) string { return strings.TrimSpace(d.output(path, "version", "--short")) }
	served := map[string]string{versionOf(kops135): kops135, versionOf(kops136): kops136}
	served[kops.MigrationRelease.LatestVersion()] = kops136 // Muster downloads this patch, for which the one at hand stands in
	for version, path := range served {
		data, err := os.ReadFile(path)
		d.must(err)
		system := "linux-" + runtime.GOARCH
		released := regexp.MustCompile(regexp.QuoteMeta(version+" "+system) + ` [0-9a-f]{64}`).Find(program)
		if released == nil {
			d.Fatalf("Muster has no checksum of kOps %s", version)
		}
		program = bytes.Replace(program, released, fmt.Appendf(nil, "%s %s %x", version, system, sha256.Sum256(data)), 1)
		mux.HandleFunc("GET /v"+version+"/kops-"+system, func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, path) })
	}
	d.must(os.WriteFile(d.home+"/bin/muster", program, 0o755))
	server := httptest.NewServer(mux)
	d.Cleanup(server.Close)
	return server.URL
}

// migrate types the command of README, with some flags.
func (d desk) migrate(flags ...string) *ptytest.Session {
	return d.startMuster(slices.Concat([]string{"migrate", clusterName}, d.planFlags(), flags)...)
}

// startMuster starts muster on a terminal.
func (d desk) startMuster(args ...string) *ptytest.Session {
	cmd := d.command(d.home+"/bin/muster", args...)
	cmd.Env, cmd.Dir = d.env, d.home
	d.logf("$ muster %s", strings.Join(cmd.Args[1:], " "))
	term := ptytest.Start(d.T, cmd)
	if d.hasAllDelays { // most of the migration passes between two questions
		term.Timeout = commandTimeout
	}
	d.keepScreen(term)
	return term
}

// keepScreen copies what a terminal shows to $E2E_LOGS every few seconds, if that is set. The test logs it only when the command ends.
func (c *cluster) keepScreen(term *ptytest.Session) {
	logs := os.Getenv("E2E_LOGS")
	if logs == "" {
		return
	}

	c.must(os.MkdirAll(logs, 0o755))
	file := filepath.Join(logs, fmt.Sprintf("%s-screen-%.0fs.txt", c.scenario, time.Since(c.began).Seconds()))
	c.background(func(ctx context.Context) error {
		for ctx.Err() == nil {
			time.Sleep(2 * time.Second)
			if err := os.WriteFile(file, []byte(term.String()), 0o644); err != nil {
				c.logf("keep the screen: %v", err)
			}
		}
		return nil
	})
}
