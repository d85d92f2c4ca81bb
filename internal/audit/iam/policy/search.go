package policy

import (
	"encoding/binary"
	"errors"
	"slices"
)

const (
	maxTries    = 1 << 20 // contexts tried
	maxUnknowns = 12      // unknown facts of which all combinations are tried
)

var errTooMany = errors.New("the conditions combine in too many ways")

// search looks for a counter-example among the classes. Wherever one may exist but cannot be shown, it records the
// reason in p.undecided.
func (p *prover) search() (*Request, error) {
	for _, a := range p.actions {
		if !p.hasNewAllow(a.in) {
			continue
		}
		for _, r := range p.resources {
			rest := p.residual(a, r)
			key := rest.key()
			if !rest.hasNewAllow() || p.solved[key] {
				continue
			}
			p.solved[key] = true
			rest.request = Request{Action: a.example, Resource: r.example}
			if counter, err := rest.findCounterExample(0); counter != nil || err != nil {
				return counter, err
			}
		}
	}
	return nil, nil
}

// hasNewAllow reports whether the statements marked in in include an Allow of the new side.
func (p *prover) hasNewAllow(in []bool) bool {
	for i, s := range p.statements {
		if in[i] && s.newer && s.allow {
			return true
		}
	}
	return false
}

// A residual is the problem left once action and resource are fixed: the conditions of the statements that match
// both.
type residual struct {
	p       *prover
	live    []liveStatement
	keys    []int // keys in the conditions
	request Request

	chosen []int // point by key; -1 while open
}

type liveStatement struct {
	sideStatement
	resource membership
}

// residual returns the search problem left for one action and resource: the statements that may match both.
func (p *prover) residual(a actionClass, r resourceClass) *residual {
	rest := &residual{p: p, chosen: slices.Repeat([]int{-1}, len(p.keys))}
	for i, s := range p.statements {
		m := r.in[i]
		if a.in[i] && (!m.fixed || m.sure != m.not) {
			rest.live = append(rest.live, liveStatement{sideStatement: s, resource: m})
		}
	}
	for _, l := range rest.live {
		for _, c := range l.conds {
			if k := p.atomIndexes[c].key; !slices.Contains(rest.keys, k) {
				rest.keys = append(rest.keys, k)
			}
		}
	}
	return rest
}

// key returns a map key that is equal for search problems with the same remaining statements and conditions.
func (r *residual) key() string {
	var b []byte
	add := func(indexes []int) {
		b = binary.AppendUvarint(b, uint64(len(indexes)))
		for _, i := range indexes {
			b = binary.AppendUvarint(b, uint64(i))
		}
	}
	for _, l := range r.live {
		b = append(b, boolToDigit(l.newer), boolToDigit(l.allow), boolToDigit(l.resource.fixed), boolToDigit(l.resource.not))
		add(l.resource.anyOf)
		add(l.conds)
	}
	return string(b)
}

func boolToDigit(b bool) byte {
	if b {
		return '1'
	}
	return '0'
}

// hasNewAllow reports whether the new side has an Allow statement left, without which there is no counter-example.
func (r *residual) hasNewAllow() bool {
	return slices.ContainsFunc(r.live, func(l liveStatement) bool { return l.newer && l.allow })
}

// findCounterExample backtracks over the context keys from index depth on, to find a request that only the newer
// policies allow. It prunes hopeless branches.
func (r *residual) findCounterExample(depth int) (*Request, error) {
	if r.p.visits++; r.p.visits > maxTries {
		return nil, errTooMany
	}
	t := r.violation(nil)
	switch {
	case t == no:
		return nil, nil
	case t == yes || depth == len(r.keys):
		return r.checkCandidate()
	}
	k := r.keys[depth]
	defer func() { r.chosen[k] = -1 }()
	for i := range r.p.keys[k].points {
		r.chosen[k] = i
		if counter, err := r.findCounterExample(depth + 1); counter != nil || err != nil {
			return counter, err
		}
	}
	return nil, nil
}

// checkCandidate builds a request from the choices and verifies it with the evaluator. If that cannot decide, it
// records the reason, unless no combination of the unknown facts yields a counter-example.
func (r *residual) checkCandidate() (*Request, error) {
	request := r.request
	request.Context = map[string][]string{}
	for _, k := range r.keys {
		if i := r.chosen[k]; i >= 0 && len(r.p.keys[k].points[i].values) > 0 {
			request.Context[r.p.keys[k].name] = r.p.keys[k].points[i].values
		}
	}
	nowAllowed, wasAllowed := evaluateRequest(r.p.newer, request), evaluateRequest(r.p.older, request)
	if nowAllowed == Allowed && (wasAllowed == Denied || wasAllowed == ExplicitlyDenied) {
		return &request, nil
	}
	open := r.unknowns()
	if r.violation(nil) != yes && !r.mayBeCounterExample(open) {
		return nil, nil
	}
	if len(open) == 0 {
		r.recordUndecided("whether " + request.String() + " is allowed")
	}
	for _, u := range open {
		r.recordUndecided(r.p.names[u])
	}
	return nil, nil
}

const maxUndecided = 3

// recordUndecided records a condition or request that the proof could not decide, up to maxUndecided of them.
func (r *residual) recordUndecided(what string) {
	if len(r.p.undecided) < maxUndecided && !slices.Contains(r.p.undecided, what) {
		r.p.undecided = append(r.p.undecided, what)
	}
}

// mayBeCounterExample reports whether some combination of the unknown facts makes the choices a counter-example. Too many
// combinations to try count as possible.
func (r *residual) mayBeCounterExample(open []int) bool {
	if len(open) > maxUnknowns {
		return true
	}
	for mask := range 1 << len(open) {
		facts := make(map[int]truth, len(open))
		for i, u := range open {
			facts[u] = truthOf(mask>>i&1 == 1)
		}
		if r.violation(facts) != no {
			return true
		}
	}
	return false
}

// unknowns returns the indexes of the conditions and resource variables that the chosen context values leave open.
func (r *residual) unknowns() (open []int) {
	note := func(u int) {
		if !slices.Contains(open, u) {
			open = append(open, u)
		}
	}
	for _, l := range r.live {
		if !l.resource.fixed {
			for _, u := range l.resource.anyOf {
				note(u)
			}
		}
		for _, c := range l.conds {
			if r.atomValue(c) == maybe {
				note(r.p.unknownIndex("atom\x00"+r.p.atoms[c].id, r.p.atoms[c].text))
			}
		}
	}
	return open
}

// violation reports whether only the newer policies allow the chosen request; facts settle undecidable conditions.
func (r *residual) violation(facts map[int]truth) truth {
	var allow, deny [2]truth
	for _, l := range r.live {
		t := r.matches(l, facts)
		side := 0
		if l.newer {
			side = 1
		}
		if l.allow {
			allow[side] = max(allow[side], t)
		} else {
			deny[side] = max(deny[side], t)
		}
	}
	nowAllowed := min(allow[1], deny[1].not())
	wasAllowed := min(allow[0], deny[0].not())
	return min(nowAllowed, wasAllowed.not())
}

// matches reports whether a statement applies to the chosen context values; facts settle undecidable conditions.
func (r *residual) matches(l liveStatement, facts map[int]truth) truth {
	t := yes
	if !l.resource.fixed {
		t = no
		for _, u := range l.resource.anyOf {
			fact, ok := facts[u]
			if !ok {
				fact = maybe
			}
			t = max(t, fact)
		}
		if l.resource.not {
			t = t.not()
		}
	}
	for _, c := range l.conds {
		known := r.atomValue(c)
		if known == maybe && facts != nil {
			if fact, ok := facts[r.p.unknownIndex("atom\x00"+r.p.atoms[c].id, r.p.atoms[c].text)]; ok {
				known = fact
			}
		}
		t = min(t, known)
	}
	return t
}

// atomValue reports whether condition c holds for the chosen values; maybe for an unchosen key or unknown operator.
func (r *residual) atomValue(c int) truth {
	h := r.p.atomIndexes[c]
	if r.chosen[h.key] < 0 {
		return maybe
	}
	return r.p.keys[h.key].points[r.chosen[h.key]].truths[h.at]
}
