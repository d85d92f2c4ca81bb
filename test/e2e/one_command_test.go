//go:build linux

package e2e

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"strings"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// The operator of these scenarios has upgraded kOps to 1.37, and types nothing but muster migrate and its answers.

func migrateWithOneCommand(c *cluster) {
	laptop, stillWorks := c.newDesk("laptop"), c.rememberCredentials()
	laptop.migrateToTheEnd()
	stillWorks()
	c.wantMigrated()
}

// migrateAndUpgrade then upgrades to kOps 1.37 with the command on Muster's last screen. What the nodes experience meanwhile is
// kOps's doing, and is reported and not judged.
func migrateAndUpgrade(c *cluster) {
	laptop := c.newDesk("laptop")
	upgrade := laptop.migrateToTheEnd()
	laptop.paste(upgrade)
	c.disturb(func() { c.measure("upgrade", func() { laptop.paste(upgrade + " --yes") }) })
	c.wantMigratedBy(kops137)
}

// migrateToTheEnd returns what [desk.approveToTheEnd] does.
func (d desk) migrateToTheEnd() (upgrade string) {
	d.wantUndisturbed(d.measure("migrate", func() {
		term := d.migrate()
		term.Answer(`^Type the cluster's name`, clusterName)
		upgrade = d.approveToTheEnd(term)
		d.savePicture(term.Lines())
	}), d.controlPlaneNodes, len(d.workerImages))
	return upgrade
}

// migrateOnTwoMachines interrupts the run while its canary boots. The run then removes the canary, which is one instance more to
// terminate.
func migrateOnTwoMachines(c *cluster) {
	c.wantUndisturbed(c.measure("migrate", func() {
		term := c.newDesk("laptop").migrate()
		term.Answer(`^Type the cluster's name`, clusterName)
		term.Expect(`^step .* replace one worker`)
		c.await("the canary", bootTimeout, func() error {
			if len(c.running(worker)) == len(c.workerImages) {
				return errors.New("it is not launched")
			}
			return nil
		})
		term.Type(ptytest.CtrlC)
		term.Expect(`terminating i-\w+: it was launched during this run`)
		term.WantExit(130)
		c.must(os.RemoveAll(scratch("laptop")))

		desktop := c.newDesk("desktop")
		term = desktop.migrate()
		term.Answer(`^Continue\?`, "yes")
		desktop.approveToTheEnd(term)
	}), c.controlPlaneNodes, len(c.workerImages)+1)
	c.wantMigrated()
}

// approveToTheEnd checks what each approval says to check, and approves. Unless kOps 1.37 has migrated the cluster, the last screen
// has to say that it can follow, and upgrade is the command for that.
func (d desk) approveToTheEnd(term *ptytest.Session) (upgrade string) {
	for {
		line := term.Expect(`^ +kops validate |^Done: `)
		if strings.HasPrefix(line, "Done") {
			break
		}
		d.paste(line + " --wait 2m") // once is not enough on a busy machine
		term.Answer(`^Approve step`, "yes")
	}
	if !d.direct {
		term.Expect(`^Ready for kOps 1\.37`)
		d.paste(term.Expect(`^ +muster audit `))
		upgrade = term.Expect(`^ +kops reconcile `)
	}
	term.WantExit(0)
	return upgrade
}

// paste runs a command line, which has to succeed.
func (d desk) paste(line string) {
	cmd := d.command("/bin/sh", "-c", line)
	cmd.Env, cmd.Dir = d.env, d.home
	d.follow(cmd, func(string) {})
}

// A desk is an operator's machine, with nothing in PATH but Muster and kOps 1.37.
type desk struct {
	*cluster
	home string
	env  []string
}

func (c *cluster) newDesk(name string) desk {
	c.installKops(kops137)
	return c.newDeskWith(name, kops137)
}

// newDeskWith returns a desk with another kOps in PATH.
func (c *cluster) newDeskWith(name, kops string) desk {
	d := desk{cluster: c, home: scratch(name)}
	c.must(os.MkdirAll(d.home+"/bin", 0o755))
	c.must(os.Symlink(kops, d.home+"/bin/kops"))
	d.env = append(os.Environ(), "HOME="+d.home, "PATH="+d.home+"/bin", "KOPS_CLUSTER_NAME=", "MUSTER_KOPS_MIRROR="+d.serveKopsReleases())
	d.paste("kops export kubeconfig " + clusterName + " --admin")
	return d
}

// serveKopsReleases serves the kops binaries as a mirror does, and returns its URL. They are compiled here, so it installs a copy
// of Muster that has their checksums in place of those of the releases.
func (d desk) serveKopsReleases() string {
	program, err := os.ReadFile(muster)
	d.must(err)
	mux := http.NewServeMux()
	for _, path := range []string{kops135, kops136} {
		data, err := os.ReadFile(path)
		d.must(err)
		version, system := strings.TrimSpace(d.output(path, "version", "--short")), "linux-"+runtime.GOARCH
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

// migrate types the command, and agrees to the download.
func (d desk) migrate() *ptytest.Session {
	cmd := d.command(d.home+"/bin/muster", append([]string{"migrate"}, d.planFlags()...)...)
	cmd.Env, cmd.Dir = d.env, d.home
	d.logf("$ muster %s", strings.Join(cmd.Args[1:], " "))
	term := ptytest.Start(d.T, cmd)
	term.Answer(`\[yes/no\]$`, "yes")
	term.Expect(`^Downloaded kOps `)
	return term
}
