package workload

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/testing/transcript"
	corev1 "k8s.io/api/core/v1"
)

// A player shows a world to [decide]. It keeps the ledger only as JSON, so a transcript fails if a part of it is not stored.
type player struct {
	*world
	rules    Rules
	controls roll.Controls
	// ignored has the names of workloads, and accepted the subjects of findings.
	ignored, accepted []string
	stored            []byte
	ledger            *ledger

	seen                   *observation
	drains                 []drainRequest
	facts                  map[read]fact
	failures               map[string]error
	absences               []roll.Absence
	stopping, showsHoldUps bool
	noted                  map[string]bool
	// lastEvictedFrom has a node for each workload.
	lastEvictedFrom map[string]string
}

func newPlayer() *player {
	p := &player{world: newWorld(), facts: map[read]fact{}, noted: map[string]bool{}, lastEvictedFrom: map[string]string{}}
	p.stored, _ = json.Marshal(ledger{Began: p.now})
	p.rules = Rules{
		MinReady: 10 * time.Second, Timeout: 15 * time.Minute, JoinTimeout: 15 * time.Minute,
		Ignores:     func(workload health.Ref, _ string) bool { return slices.Contains(p.ignored, workload.Name) },
		AcceptsLoss: func(_, subject string) bool { return slices.Contains(p.accepted, subject) },
	}

	return p
}

func TestTranscripts(t *testing.T) {
	transcript.Each(t, func(t *testing.T, path transcript.Path) {
		p := newPlayer()
		silent := func(do func(words []string)) transcript.Command {
			return func(args string) (string, error) {
				do(strings.Fields(args))
				return "", nil
			}
		}

		commands := map[string]transcript.Command{
			"node":     silent(func(words []string) { p.setNode(words[0], words[1:]...) }),
			"pod":      silent(func(words []string) { p.setPod(words[0], words[1:]...) }),
			"drain":    silent(func(words []string) { p.drain(words[0], words[1:]...) }),
			"drained":  silent(func([]string) { p.drains = nil }),
			"accept":   silent(func(words []string) { p.accepted = words }),
			"volume":   silent(func(words []string) { p.addVolume(words[0], words[1]) }),
			"ignore":   silent(func(words []string) { p.ignored = words }),
			"deny":     silent(func(words []string) { p.denied[words[0]] = true }),
			"refuse":   silent(func(words []string) { p.refusals[words[0]] = messages[words[1]] }),
			"creates":  silent(func(words []string) { p.timesOut = words[0] == "time-out" }),
			"stop":     silent(func([]string) { p.stop() }),
			"kill":     silent(func([]string) { p.kill() }),
			"rollback": silent(func([]string) { p.rules.Rollback = true }),
			"together": silent(func([]string) { p.together = true }),
			"soak":     silent(func(words []string) { p.controls.Soak, _ = time.ParseDuration(words[0]) }),
			"fits":     silent(func(words []string) { p.podsPerNode, _ = strconv.ParseInt(words[0], 10, 64) }),
			"wait":     silent(func(words []string) { p.wait(words[0]) }),
			"invalid":  silent(func(words []string) { p.invalid = make([]roll.Failure, len(words)) }),
			"holdups":  silent(func([]string) { p.showsHoldUps = true }),
			"stored":   func(args string) (string, error) { p.stored = []byte(args); return "", nil },
			"look":     p.look,
			"putback":  p.putBack,
		}
		for _, kind := range []string{"Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob", "Database", "Rollout"} {
			commands[kind] = silent(func(words []string) { p.setOwner(kind, words[0], words[1:]...) })
		}
		path.Play(t, commands)
	})
}

func (p *player) drain(node string, traits ...string) {
	p.setNode(node, "cordoned")

	request := drainRequest{node: node, listed: p.now, hasNoOtherNode: slices.Contains(traits, "last-pods")}
	for _, pod := range p.pods {
		if pod.Spec.NodeName == node && health.IsEvictable(pod) {
			request.pods = append(request.pods, idOf(pod))
		}
	}
	p.drains = append(p.drains, request)
}

// stop ends the drains, and opens the nodes.
func (p *player) stop() {
	p.stopping, p.drains = true, nil
	for _, i := range p.instances {
		p.setNode(i.ID, "open")
	}
}

// wait lets some time pass without an observation.
func (p *player) wait(duration string) {
	d, _ := time.ParseDuration(duration)
	p.now = p.now.Add(d)
}

// kill leaves only the stored ledger.
func (p *player) kill() {
	p.seen, p.drains, p.facts, p.failures, p.stopping = nil, nil, map[read]fact{}, nil, false
}

// decide observes the world after some time.
func (p *player) decide(after time.Duration) (decision, error) {
	var s stored
	if err := json.Unmarshal(p.stored, &s); err != nil {
		return decision{}, err
	}
	l := s.open()

	p.now = p.now.Add(after)
	p.seen = newObservation(p.rules, p.snapshot(), p.summaries(), p.seen)
	p.seen.drains, p.seen.stopping, p.seen.facts, p.seen.failures = p.drains, p.stopping, p.facts, p.failures
	p.seen.applyControls(p.rules, p.controls, p.snapshot())

	d := decide(p.rules, l, p.seen)
	for ; len(d.reads) > 0; d = decide(p.rules, l, p.seen) {
		for r := range d.reads {
			p.facts[r] = p.answer(r)
		}
	}

	var err error
	p.stored, err = json.Marshal(d.ledger)
	p.ledger, p.absences = d.ledger, d.absences

	return d, err
}

// look prints the changes that follow from an observation, the state of each move, and what the roll is told.
func (p *player) look(after string) (string, error) {
	wait, _ := time.ParseDuration(after) // 0 if there is none
	d, err := p.decide(wait)
	if err != nil {
		return "", err
	}

	var text strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	var errs []error
	p.failures = p.apply(d, say, func(evicted *corev1.Pod) { errs = append(errs, p.checkLimit(evicted)) })
	for _, crashing := range d.crashing {
		say("put %s back on an old node", crashing.Name)
		p.removePod(crashing.podID)
	}

	var states []string
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			states = append(states, m.Pod.Name+" "+string(m.State))
		}
	}
	if len(states) > 0 {
		say("moves: %s", strings.Join(states, ", "))
	}

	for _, line := range d.notes {
		if !p.noted[line] {
			p.noted[line] = true
			say("note: %s", line)
		}
	}
	for _, given := range d.givenUp {
		say("give up %s: %s", given.Subject, given.Reason)
	}
	describeAbsences(d.absences, say)
	p.describeSoak(d, say)
	if p.showsHoldUps {
		say("drains whose time does not count: %v", slices.Sorted(maps.Keys(d.heldUp)))
	}

	return text.String(), errors.Join(errs...)
}

func (p *player) describeSoak(d decision, say func(string, ...any)) {
	names := func(set map[string]bool) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(name string) bool { return !set[name] })
	}
	if refilled := names(d.soak.Refilled); len(refilled) > 0 {
		say("pods have started again on %v", refilled)
	}
	if d.soak.Workloads == 0 {
		return
	}

	say("%d soaking for %s; kept %v, delayed %v, resting %v",
		d.soak.Workloads, d.soak.Until.Sub(p.now), names(d.soak.Keeps), names(d.soak.Delays), names(d.resting))
}

func describeAbsences(absences []roll.Absence, say func(string, ...any)) {
	kept := map[string]bool{}
	for _, a := range absences {
		for _, node := range a.Keeps {
			kept[node] = true
		}
	}
	if len(kept) > 0 {
		say("keep %s", strings.Join(slices.Sorted(maps.Keys(kept)), ", "))
	}

	for _, a := range absences {
		if a.IsDown {
			say("URGENT: %s is down", a.Subject)
		}

		switch {
		case a.Lasting:
			say("STOP: %s\n  %s", a, a.Advice)
		case a.Stuck:
			say("stuck: %s", a)
		}
		if a.Lasting && strings.ContainsAny(a.IgnorePod, "*?") {
			say("  --ignore-pod %s", a.IgnorePod)
		}
		if a.Lasting && a.Command != nil {
			say("  kubectl %s", strings.Join(a.Command, " "))
		}
	}
}

// putBack prints what a cleanup would put back after the last observation.
func (p *player) putBack(string) (string, error) {
	stuck := map[string]bool{}
	for _, a := range p.absences {
		stuck[a.Subject] = a.Stuck
	}

	text := "nothing can be put back"
	for _, plan := range planPutBacks(p.ledger, p.seen, stuck, map[string]attempt{}) {
		text = fmt.Sprintf("close %s, and delete %s", strings.Join(plan.avoid, ", "), plan.pods[0].Name)
	}

	return text, nil
}
