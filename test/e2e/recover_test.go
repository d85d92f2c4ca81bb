//go:build linux

package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/test/e2e/aws"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// The successors of these scenarios break only after the old node is gone.

func recoverFromVolumesThatDoNotAttach(c *cluster) {
	c.migrateWorkers()
	c.refuseVolumesToMigratedNodes()
	c.disturb(func() {
		c.wantOutageShown(c.replaceFirstNodeInVain())
		c.followTheManual()
	})
}

func recoverFromEtcdThatDoesNotStart(c *cluster) {
	c.mirror.Empty("etcd:v3.6.12") // only kOps 1.36 has it
	c.migrateWorkers()
	c.disturb(func() {
		if old := c.replaceFirstNodeInVain(); c.controlPlaneNodes == 1 {
			c.wantOutageShown(old)
		}
		c.followTheManual()
	})
}

// recoverFromALostQuorum loses a second of three nodes, whose successor is as broken as the first's.
func recoverFromALostQuorum(c *cluster) {
	c.migrateWorkers()
	c.refuseVolumesToMigratedNodes()
	c.replaceFirstNodeInVain()
	_, err := c.terminate(c.running(controlPlane)[0])
	c.must(err)
	c.followTheManual()
}

// recoverWhereNoRollbackHelps has volumes that attach to no instance, until the operator has done something about that.
func recoverWhereNoRollbackHelps(c *cluster) {
	c.migrateWorkers()
	c.aws.SetFaults(aws.Faults{RefusesVolumes: func(*aws.Instance) bool { return true }})
	c.disturb(func() {
		c.replaceFirstNodeInVain()
		var advice string // by then the restored instance has booted, and etcd-manager has made its five attempts
		c.exitCode(c.changingCommand("rollback", "--kops-before", kops135, "--join-timeout=6m"), func(line string) { advice += line + "\n" })
		c.wantMatches("the rollback", advice, "no rollback can help", `aws --region \S+ ec2 describe-volumes`, `muster rollback .*--yes$`)

		c.aws.SetFaults(aws.Faults{})
		stuck := c.running(controlPlane)[0]
		if time.Sleep(70 * time.Second); !c.ec2(stuck).VolumeTimes().Requested.IsZero() {
			c.Fatal("etcd-manager has not given up, so the scenario does not show that the advice is needed")
		}
		c.followAdviceToTerminate(advice)
		c.follow(c.changingCommand("rollback", "--join-timeout=15m"), c.wantNoNodeLeft)
	})
	c.wantRecovered()
}

var terminateCommand = regexp.MustCompile(`terminate the instance: aws --region \S+ ec2 terminate-instances --instance-ids (i-\w+)`)

// followAdviceToTerminate makes the call of the command in a message. A light cluster has no AWS CLI.
func (c *cluster) followAdviceToTerminate(message string) {
	match := terminateCommand.FindStringSubmatch(strings.Join(strings.Fields(message), " "))
	if match == nil {
		c.Fatal("the rollback has not said to terminate the instance")
	}
	_, err := c.terminate(c.aws.Instance(match[1]).Instance)
	c.must(err)
}

func (c *cluster) refuseVolumesToMigratedNodes() {
	c.aws.SetFaults(aws.Faults{RefusesVolumes: func(i *aws.Instance) bool { return i.TemplateVersion() == "2" }})
}

// replaceFirstNodeInVain resumes the migration, and interrupts it once it has waited in vain for the successor of a node.
func (c *cluster) replaceFirstNodeInVain() (old *vpc.Instance) {
	before, cmd := c.running(controlPlane), c.reconcile("cluster")
	waits := regexp.MustCompile(`the outage lasts longer than expected|waiting: instance i-\w+ has not registered`)
	code := c.exitCode(cmd, func(line string) {
		if at := slices.IndexFunc(before, func(i *vpc.Instance) bool { return !i.Running() }); old == nil && at >= 0 && waits.MatchString(line) {
			old = before[at]
			c.must(cmd.Process.Signal(os.Interrupt))
		}
	})
	if old == nil {
		c.Fatalf("the run ended with exit code %d before it waited for a successor", code)
	}
	return old
}

// wantOutageShown checks that status and the report name the node that Muster terminated, and show its successor.
func (c *cluster) wantOutageShown(old *vpc.Instance) {
	successor := c.running(controlPlane)[0]
	for _, args := range [][]string{{"status"}, {"report", "cluster"}} {
		out, _ := c.command(muster, args...).Output() // a report on an unfinished run has an exit code of its own
		c.wantMatches(strings.Join(args, " "), string(out), `Muster terminated the control-plane node `+old.ID+` at \d\d:\d\d`,
			successor.ID+` of \S+ is running; target health: `, `\| .*[Cc]loud-init`, `muster rollback `+clusterName+`( --\S+( \S+)?)*$`)
	}
}

func (c *cluster) wantMatches(what, output string, patterns ...string) {
	oneLine := strings.Join(strings.Fields(output), " ")
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(oneLine) {
			c.Errorf("the output of %s does not match %q:\n%s", what, pattern, output)
		}
	}
}

// followTheManual types the commands of the section "The API is down", on a machine that has nothing but a new kubeconfig.
func (c *cluster) followTheManual() {
	page, err := os.ReadFile("../../docs/guides/troubleshooting.md")
	c.must(err)
	_, section, _ := strings.Cut(string(page), "\n## The API is down\n")
	section, _, _ = strings.Cut(section, "\n#")
	commands := regexp.MustCompile(`(?m)^    (.+)$`).FindAllStringSubmatch(section, -1)
	if len(commands) == 0 {
		c.Fatal("the manual has no commands for an API that is down")
	}
	elsewhere := func(cmd *exec.Cmd) *exec.Cmd {
		cmd.Env = append(os.Environ(), "HOME="+scratch("other-home"), "PATH="+bin()+":"+os.Getenv("PATH"))
		return cmd
	}
	c.follow(elsewhere(c.command(kops135, "export", "kubeconfig", "--admin")), func(string) {})
	kept := slices.DeleteFunc(c.running(controlPlane), func(i *vpc.Instance) bool { return c.ec2(i).TemplateVersion() != "1" })
	c.measure("rollback", func() {
		for _, command := range commands {
			c.follow(elsewhere(c.command("sh", "-c", command[1])), c.wantNoNodeLeft)
		}
	})
	if slices.ContainsFunc(kept, func(i *vpc.Instance) bool { return !i.Running() }) {
		c.Error("the rollback terminated a control-plane node that worked")
	}
	c.wantRecovered()
}

// wantRecovered checks that the cluster is kOps 1.35's again.
func (c *cluster) wantRecovered() {
	c.awaitHealthy(kops135)
	c.wantProtokubeOn(controlPlane, worker)
	c.wantConverged(kops135)
	if n := len(c.running(controlPlane)); n != c.controlPlaneNodes {
		c.Errorf("%d control-plane instances run, want %d", n, c.controlPlaneNodes)
	}
}
