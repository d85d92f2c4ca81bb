package browser

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// follow clicks the link that has a text.
func (s sheet) follow(text string) {
	s.t.Helper()
	eval[any](s, fmt.Sprintf(`[...document.links].find(link => link.textContent === %q && link.checkVisibility()).click()`, text))
}

func TestWebLeadsFromAFindingToItsExplanation(t *testing.T) {
	e := newEstate(t, 10)
	blocked := e.rows[5].Name
	s, _ := e.serve(start(t))

	s.visit("", blocked)
	s.follow(blocked)
	s.wantText("Blockers", "MU602 the API has no load balancer")
	s.checkLayout("blocked")

	s.follow("MU602 the API has no load balancer")
	s.wantText("MU602: the API has no load balancer", "How to fix it", "--create-balancer")
	s.checkLayout("explanation")

	s.follow(blocked)
	s.until(fmt.Sprintf(`document.querySelector('h1').textContent === %q`, blocked))

	s.visit("?finding=MU717", "aws ec2 delete-tags") // a long command
	s.checkLayout("explanation-with-command")
}

// stopWithWorkloadDown ends the run's process in the next step, with a workload that has no ready pod.
func (m *mover) stopWithWorkloadDown(ignore string) {
	down := journal.Workload{
		Name: "Deployment shop/reports", Pods: &journal.Pods{Wanted: 2}, Reason: "its new pod is Pending: ErrImagePull", IgnorePods: []string{ignore},
		Advice: "fix its image, or its pull secret", Command: []string{"-n", "shop", "describe", "pod/reports-6d45764c4-x7k2p"},
	}

	m.replace("i-0c21")
	m.write(journal.Note, journal.StepKey(m.ahead[0]), "", runstate.ResultClusterState, runstate.StateNote{State: runstate.WorkloadDown})
	m.write(journal.Ended, "", "", "stopped", journal.EndedDetail{Why: "a workload is down", Cause: string(runstate.CauseWorkload), Workloads: []journal.Workload{down}})
	m.save().release()
}

func TestWebShowsAnUrgentStopFirstAndItsCommandsCanBeCopied(t *testing.T) {
	e := newEstate(t, 10)
	e.begin(0).steps(5).release()
	e.begin(1).steps(3).stopWithWorkloadDown("shop/two  spaces-*")
	s, _ := e.serve(start(t))

	s.visit("", "THIS IS URGENT", "waiting for approval")
	s.until(fmt.Sprintf(`document.title.startsWith('1 urgent; 1 needs attention') && document.querySelector('#clusters a').textContent === %q`, e.rows[1].Name))
	s.checkLayout("fleet-with-urgent")

	s.visit(e.page(1), "THIS IS URGENT", "Fix the workload now.", "0 of 2, DOWN", "Do not run kops update")
	s.do(chromedp.Click(`.commands dd:nth-of-type(3) .command`))
	copied := eval[string](s, `getSelection().toString()`)
	if !strings.HasPrefix(copied, "muster migrate "+e.rows[1].Name+" --state ") || !strings.HasSuffix(copied, " --ignore-pod 'shop/two  spaces-*'") {
		t.Errorf("a click selects %q", copied)
	}
	eval[any](s, `getSelection().empty(); scrollTo(0, 0)`)
	s.checkLayout("urgent")

	s.visit(e.page(0), "Waiting for approval", "Check first", "then resume")
	s.checkLayout("approval-without-process")
}

func TestWebSaysThatARestartedServerHasANewAddress(t *testing.T) {
	e := newEstate(t, 3)
	s, stop := e.serve(start(t))
	s.visit("", "of 3 clusters")
	stop()
	s.wantText("no connection since")

	l, err := net.Listen("tcp", strings.Split(s.url, "/")[2])
	e.must(err)
	e.serveOn(l)
	s.wantText("open the new address", "muster web has been restarted")
	s.checkLayout("restarted")
}
