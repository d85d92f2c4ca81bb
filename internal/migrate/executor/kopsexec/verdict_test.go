package kopsexec_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

type xTrace struct {
	*trace
	s *scene
	last string
}

func (x *xTrace) look(what string) {
	v, err := verdict.Of(x.s.t.Context(), x.s.see(), verdict.Options{NoProbes: true, Contexts: verdict.NoContext, Ask: plan.Options{CreateBalancer: x.s.create}})
	if err != nil { x.s.t.Fatal(err) }
	var l []string
	so := audit.Sort(v.Report.Findings)
	for _, f := range so.Blockers { l = append(l, "   B "+f.ID+" "+f.Observed) }
	for _, f := range so.Warnings { l = append(l, "   w "+f.ID+" "+f.Observed) }
	for _, u := range v.Unread { l = append(l, "   u "+u) }
	now := strings.Join(l, "\n")
	if now != x.last || what != "" { fmt.Println(what, v.Report.Verdict(), len(v.Plan.Steps)) }
	if now != x.last { for _, a := range l { if !strings.Contains(x.last, a) { fmt.Println(" +", a) } }; for _, a := range strings.Split(x.last, "\n") { if !strings.Contains(now, a) { fmt.Println(" -", a[:min(len(a),20)]) } } }
	x.last = now
}
func (x *xTrace) Observed(reconcile.Snapshot) { x.look("") }

func TestX(t *testing.T) {
	for _, shape := range shapes {
		for _, back := range []int{0, 1, 6, 11} {
		if back > 0 && shape.name != shapes[0].name && back != 6 { continue }
		synctest.Test(t, func(t *testing.T) {
			fmt.Println("=====", shape.name, back)
			s, p := fakeScene(t, shape.change, shape.spec)
			s.create = shape.by != nil
			if shape.hybrid {
				f := s.plan(cluster.Hybrid)
				s.release(f)
				s.runPass(f, reconcile.Config{}, nil)
			}
			f := s.plan(cluster.None)
			s.release(f)
			x := &xTrace{trace: &trace{t: t}, s: s}
			x.look("before")
			if back == 0 { fmt.Println(ids(f.Steps)) }
			c := reconcile.Config{Plan: f, Store: s.store, Owner: "t", Progress: x, Executor: s.executor(f, s.killable(&killtest.Fuse{}))}
			if back > 0 { c.Gates = s.until(f, back); c.Progress = x.trace }
			for {
				r, err := reconcile.Run(t.Context(), c)
				if err != nil { t.Fatal(err) }
				if r.Ended != reconcile.EndedWaiting || shape.by == nil || !shape.by(s, p)(r) { break }
			}
			if back > 0 {
				c.Gates, c.Direction, c.Progress = nil, journal.Back, x
				r, err := reconcile.Run(t.Context(), c)
				fmt.Println(r.Ended, err)
			}
			x.look("after")
		})
		}
	}
}
