package plan

import "slices"

// The steps of the naive explorer, independent of those of the model.

// phase returns the outcomes of a phase of a step; none means that the phase is
// done. ok is false if the step has no such phase.
func (t naiveCluster) phase(id StepID, phase int) (next []naiveCluster, ok bool) {
	once := func(change func(u *naiveCluster)) []naiveCluster {
		u := t
		change(&u)
		if u = u.published(); u == t {
			return nil
		}
		return []naiveCluster{u}
	}
	updateWorkers := append(t.kopsSideEffects(once), func() []naiveCluster { return t.nextTemplate(once) })
	phases := map[StepID][]func() []naiveCluster{
		"expose":              {func() []naiveCluster { return once(func(u *naiveCluster) { u.conf = true }) }},
		"prove":               {func() []naiveCluster { return once(func(u *naiveCluster) { u.proven = true }) }},
		"publish":             {func() []naiveCluster { return once(func(u *naiveCluster) { u.leaf = true }) }},
		"withdraw":            {func() []naiveCluster { return once(func(u *naiveCluster) { u.leaf = false }) }},
		"keep-dns-controller": {func() []naiveCluster { return once(func(u *naiveCluster) { u.kept = true }) }},
		"add-policy": {
			func() []naiveCluster { return once(func(u *naiveCluster) { u.policy = u.policy || u.workersGossip() }) },
			func() []naiveCluster {
				return once(func(u *naiveCluster) { u.randomPolicy = u.randomPolicy || u.oldNodeup })
			},
		},
		"remove-policy": {func() []naiveCluster { return once(func(u *naiveCluster) { u.policy, u.randomPolicy = false, false }) }},
		"set-none":      {func() []naiveCluster { return once(func(u *naiveCluster) { u.none = true }) }},
		"narrow":        {func() []naiveCluster { return once(func(u *naiveCluster) { u.lookup = false }) }},
		"remove-dns-controller": {func() []naiveCluster {
			return once(func(u *naiveCluster) { u.publisher, u.pruning, u.kept = false, false, false })
		}},
		"update-workers": updateWorkers,
		"update-control-plane": slices.Concat( // an update of all instance groups
			[]func() []naiveCluster{
				func() []naiveCluster { return once(func(u *naiveCluster) { u.newQuiet, u.oldNodeup = u.none, false }) },
			},
			updateWorkers,
		),
		"canary":             {func() []naiveCluster { return t.roll(true) }},
		"roll-workers":       {func() []naiveCluster { return t.roll(false) }},
		"roll-control-plane": {t.rollMembers},
	}[id]
	if phase >= len(phases) {
		return nil, false
	}
	return phases[phase](), true
}

func (t naiveCluster) kopsSideEffects(once func(func(*naiveCluster)) []naiveCluster) []func() []naiveCluster {
	return []func() []naiveCluster{
		func() []naiveCluster { return once(func(u *naiveCluster) { u.lookup = false }) },
		func() []naiveCluster { return once(func(u *naiveCluster) { u.random = false }) },
		func() []naiveCluster { return once(func(u *naiveCluster) { u.conf = true }) },
		func() []naiveCluster { return once(func(u *naiveCluster) { u.pruning = u.none && u.publisher }) },
		func() []naiveCluster { return once(func(u *naiveCluster) { u.kept = u.kept && u.none }) },
	}
}

func (t naiveCluster) workersGossip() bool {
	return slices.Contains(t.slot[:], Gossip) || slices.Contains(t.template[:], Gossip)
}

// nextTemplate updates the template of the first group that is outdated.
func (t naiveCluster) nextTemplate(once func(func(*naiveCluster)) []naiveCluster) []naiveCluster {
	want := Hybrid
	if t.none {
		want = None
	}
	for g := range t.template {
		if t.template[g] != want {
			return once(func(u *naiveCluster) { u.template[g] = want })
		}
	}
	return nil
}

// roll replaces one worker that differs from its group's template; a canary only
// where the group has none that matches.
func (t naiveCluster) roll(canary bool) (next []naiveCluster) {
	for i, c := range t.slot {
		want := t.template[groupOf[i]]
		if c != empty && c != want && !(canary && t.has(groupOf[i], want)) {
			u := t
			u.slot[i] = want
			next = append(next, u)
		}
	}
	return next
}

// has reports whether a group has a worker of a class.
func (t naiveCluster) has(group int, c Class) bool {
	for i := range t.slot {
		if groupOf[i] == group && t.slot[i] == c {
			return true
		}
	}
	return false
}

func (t naiveCluster) rollMembers() (next []naiveCluster) {
	for i, m := range t.member[:t.members] {
		switch {
		case !m.up:
			next = append(next, t.replaced(i))
		case t.away() == 0 && m.gossips == t.newQuiet:
			u := t
			u.member[i].up = false
			next = append(next, u.published())
		}
	}
	return next
}

// gateOpen reports whether a step's gate is open.
func (t naiveCluster) gateOpen(id StepID) bool {
	gossips, old, hasNew := false, false, true
	for g, want := range t.template {
		gossips = gossips || want == Gossip || t.has(g, Gossip)
		for _, c := range []Class{Gossip, Hybrid, None} {
			old = old || c != want && t.has(g, c)
		}
		empty := !t.has(g, Gossip) && !t.has(g, Hybrid) && !t.has(g, None)
		hasNew = hasNew && (empty || t.has(g, want))
	}
	switch id {
	case "expose":
		return t.api
	case "prove":
		return t.api && t.conf
	case "publish":
		return t.proven && gossips && t.api && t.conf
	case "withdraw":
		return !gossips || t.publishes()
	case "add-policy":
		return gossips || t.oldNodeup
	case "keep-dns-controller":
		return t.publisher && (t.kept || !t.pruning)
	case "remove-policy":
		return (!gossips || t.lookup) && (!t.randomPolicy || !t.oldNodeup || t.random)
	case "set-none":
		return !t.foreign
	case "update-control-plane":
		return !t.foreign && t.proven
	case "update-workers":
		return !t.foreign && t.proven && t.memberJoins()
	case "roll-workers":
		return t.away() == 0 && hasNew
	case "roll-control-plane":
		return t.away() == 0 && !(t.kept && t.newQuiet)
	case "narrow":
		return !gossips && !old
	case "remove-dns-controller":
		return !gossips && t.newQuiet
	}
	return true
}
