package main

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
)

const aboutTheDirectWay = `^Go straight to kOps 1\.37\? \[yes/no\]`

// approveToTheEnd confirms a plan, and gives every answer that lets its run go on.
func (d *desk) approveToTheEnd() {
	d.t.Helper()

	d.Answer(toStart, clusterName)
	for {
		switch line := d.Expect(aboutAWorkload + `|/later\]$|^Done: `); {
		case strings.HasPrefix(line, "Done: "):
			return
		case strings.HasSuffix(line, "/later]"):
			d.Type("yes\r")
		default:
			d.Type("retry\r")
		}
	}
}

func TestAnOperatorWhoTakesTheOfferGoesStraightToKops137(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.fixTheBlocker()

	d.run(migrate)
	d.Expect(`saves about \d+ min`)
	d.Answer(aboutTheDirectWay, "yes")
	d.Expect(`^PLAN  gossip -> None with kOps 1\.37`)
	d.approveToTheEnd()
	d.wantCode(cli.ExitOK)

	wantOnScreen(t, d.Lines(), `^Done: .* None with kOps 1\.37`, `^The migration replaced 6 nodes`)
	wantInOrder(t, d.String(), "muster migrate "+clusterName+" --to-kops 1.37")
}

func TestOnlyAnOperatorWhoHasNotChosenAKopsIsAsked(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.fixTheBlocker()

	for _, flags := range []string{" --to-kops 1.36", " --to-kops 1.37", " --kops " + newKops} {
		d.run(migrate + flags)
		d.Answer(toStart, "no")
		d.wantCode(cli.ExitOK)
	}
	d.run(migrate + " --yes")
	d.Expect(`^PLAN  gossip -> None,`)
	d.wantCode(cli.ExitFailed) // at the workload

	if strings.Contains(d.String(), "Go straight") {
		t.Errorf("Muster has asked:\n%s", d)
	}
}

func TestTheLastScreensCommandUpgradesAndARollbackLeadsBackToIt(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.fixTheBlocker()
	printedUpgrade := func() string {
		command := strings.TrimSpace(d.Expect(`^ +muster migrate .*--to-kops 1\.37`))
		d.wantCode(cli.ExitOK)
		return command
	}

	d.run(migrate + " --kops " + newKops)
	d.approveToTheEnd()
	d.run(printedUpgrade())
	d.Expect(`^PLAN  upgrade to kOps 1\.37`)
	d.Answer(toStart, clusterName)
	d.Answer(anApproval, "rollback")
	d.Answer(toRollBack, clusterName)
	d.Expect(`^Rolled back\.`)
	d.wantCode(cli.ExitOK)

	d.run(migrate)
	d.Expect(`^Nothing to migrate`)
	d.run(printedUpgrade())
	d.approveToTheEnd()
	d.wantCode(cli.ExitOK)
	wantOnScreen(t, d.Lines(), `^Done: .* None with kOps 1\.37`, `^The upgrade replaced 6 nodes`, `Switch your pipelines to kOps 1\.37`)

	d.run(migrate + " --to-kops 1.37")
	d.Expect(`^Done: `)
	d.wantCode(cli.ExitOK)
	if strings.Contains(d.String(), "kops reconcile") {
		t.Errorf("a screen advises kops reconcile:\n%s", d)
	}
}
