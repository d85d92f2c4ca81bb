package workload

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// MeterConfig configures a [Meter]. All fields are required.
type MeterConfig struct {
	// Client calls the cluster's API.
	Client typed.Client
	// Load returns the workloads that have worked before, and what the journal has of their outages. It is called once.
	Load func(context.Context) (Census, runstate.OutageLog)
	// Record adds a note to the journal.
	Record func(context.Context, runstate.OutageNote) error
}

// A Meter measures for how long workloads have no ready pod, and decides nothing. It leaves out DaemonSets, Jobs, pods without a
// controller, workloads that have never worked, and those that want no pods. It is not safe for concurrent use.
type Meter struct {
	MeterConfig
	reader *nextpod.Reader

	// workloads has those that have worked, by the names that the journal has. It is nil until it is loaded.
	workloads map[string]*timeline
	// readyPods has the pods that were ready in the last observation, by NAMESPACE/NAME, and stopped those that may be evicted.
	readyPods map[string]*Pod
	stopped   map[types.UID]bool
	// hasMachine has the nodes of all snapshots, and says whether the last one had them.
	hasMachine map[string]bool

	// hasBegun is true once the journal says that the run measures, and unrecorded has the notes that it lacks.
	hasBegun   bool
	unrecorded []runstate.OutageNote
}

// NewMeter returns a meter that continues from the journal. It makes no API calls.
func NewMeter(c MeterConfig) *Meter {
	return &Meter{MeterConfig: c, stopped: map[types.UID]bool{}, hasMachine: map[string]bool{}}
}

// Observe takes a snapshot with the cluster's pods, which were listed after s.Time, and records the outages that have begun or ended. It
// reads only the owners of workloads that have no pod.
func (m *Meter) Observe(ctx context.Context, s roll.Snapshot, pods []Pod) error {
	m.load(ctx)
	m.noteMachines(s)
	sightings := m.sortPods(s.Time, pods)
	m.readDemand(ctx, sightings)

	note := runstate.OutageNote{Outages: map[string]runstate.WorkloadOutage{}, Stopping: map[string][]string{}}
	for name, t := range m.workloads {
		wasStopping := t.isStopping
		if outage, hasChanged := t.advance(sightings[name]); hasChanged {
			note.Outages[name] = outage
		}
		if wasStopping && !t.isStopping {
			note.Stopping[name] = []string{}
		}
	}

	return m.record(ctx, note)
}

// ExpectEvictions records the workloads that are about to lose all their ready pods. It follows an observation, and precedes the
// evictions of some pods, which are named NAMESPACE/NAME.
func (m *Meter) ExpectEvictions(ctx context.Context, pods []string) error {
	affected := map[string]*timeline{}
	for _, key := range pods {
		if p := m.readyPods[key]; p != nil {
			name := p.workload.String()
			m.stopped[p.UID], affected[name] = true, m.workloads[name]
		}
	}

	note := runstate.OutageNote{Stopping: map[string][]string{}}
	for name, t := range affected {
		if t == nil || t.isStopping {
			continue
		}

		var uids []string
		for uid := range t.ready {
			if m.stopped[uid] {
				uids = append(uids, string(uid))
			}
		}
		if len(uids) > 0 && len(uids) == len(t.ready) {
			slices.Sort(uids)
			t.isStopping, note.Stopping[name] = true, uids
		}
	}

	return m.record(ctx, note)
}

func (m *Meter) load(ctx context.Context) {
	if m.workloads != nil {
		return
	}

	census, log := m.Load(ctx)
	m.workloads, m.reader, m.hasBegun = map[string]*timeline{}, nextpod.NewReader(m.Client), !log.Began.IsZero()
	timelineOf := func(name string) *timeline {
		if m.workloads[name] == nil {
			m.workloads[name] = &timeline{seenAt: log.Updated}
		}
		return m.workloads[name]
	}

	for _, c := range census.Workloads {
		if canBeDown(c.Ref) {
			timelineOf(c.String()).workload = c.Ref
		}
	}

	for name, outages := range log.Outages {
		if last := outages[len(outages)-1]; last.To.IsZero() {
			timelineOf(name).outage = &last
		}
	}

	for name, last := range log.Stopping {
		t := timelineOf(name)
		t.isStopping, t.seenAt, t.ready = true, last.At, map[types.UID]time.Time{}
		for _, uid := range last.UIDs {
			t.ready[types.UID(uid)] = time.Time{}
		}
	}
}

// canBeDown reports whether a workload is meant to outlive the nodes of its pods.
func canBeDown(workload health.Ref) bool { return !workload.Is("DaemonSet") && !workload.Is("Pod") }

// noteMachines finds the nodes whose machines have ended. Their pods look ready until the Node is deleted.
func (m *Meter) noteMachines(s roll.Snapshot) {
	for node := range m.hasMachine {
		m.hasMachine[node] = false
	}

	for _, g := range s.Groups {
		for _, i := range g.Instances {
			if i.Node != nil {
				m.hasMachine[i.Node.Name] = true
			}
		}
	}
}

// sortPods returns a sighting for each workload that has worked, and begins the timelines of those that have just done so.
func (m *Meter) sortPods(listed time.Time, pods []Pod) map[string]*sighting {
	now := time.Now()
	byWorkload := map[health.Ref]*sighting{}
	m.readyPods = map[string]*Pod{}

	for n := range pods {
		p := &pods[n]
		if p.unwatched || p.runsOnce || !canBeDown(p.workload) {
			continue
		}

		if byWorkload[p.workload] == nil {
			byWorkload[p.workload] = &sighting{listed: listed, now: now}
		}
		s := byWorkload[p.workload]
		s.pods = append(s.pods, p)

		hasMachine, isKnown := m.hasMachine[p.node]
		if p.ready && (hasMachine || !isKnown) {
			s.ready, m.readyPods[p.key()] = append(s.ready, p), p
		}
	}

	sightings := map[string]*sighting{}
	for workload, s := range byWorkload {
		name := workload.String()
		if s.pods[0].described.MayEndWithNode() {
			delete(m.workloads, name)
			continue
		}

		if m.workloads[name] == nil && s.hasWorkingPod() {
			m.workloads[name] = &timeline{seenAt: listed}
		}
		if t := m.workloads[name]; t != nil {
			t.workload, sightings[name] = workload, s
		}
	}

	for name := range m.workloads {
		if sightings[name] == nil {
			sightings[name] = &sighting{listed: listed, now: now}
		}
	}

	return sightings
}

// readDemand finds out whether the workloads that have no pod want any.
func (m *Meter) readDemand(ctx context.Context, sightings map[string]*sighting) {
	b := newBatch(ctx)
	for name, t := range m.workloads {
		s := sightings[name]
		if s.hasLivePod() {
			t.askedAt = time.Time{}
			continue
		}

		isAnswered := t.outage != nil && s.now.Sub(t.askedAt) < recent
		if t.isIdle || isAnswered || t.workload == (health.Ref{}) {
			continue
		}

		t.askedAt = s.now
		b.do(name, func(ctx context.Context) error {
			owner, err := m.reader.Owner(ctx, t.workload)
			switch {
			case nextpod.IsDenied(err): // a ReplicaSet replaces a pod at once, unless it is scaled down
				s.wantsNoPods = t.workload.Is("Deployment") && !t.isStopping && t.outage == nil
			case err != nil:
				s.isUndecided = true
			default:
				s.wantsNoPods = owner.Gone || owner.HasReplicas && owner.Wanted == 0
			}
			return nil
		})
	}
	b.wait()
}

// record adds a note to the journal if it has news, after those that could not be added before.
func (m *Meter) record(ctx context.Context, note runstate.OutageNote) error {
	news := describeNews(note)
	if news != "" || !m.hasBegun {
		note.What = cmp.Or(news, "measuring how long workloads are down")
		m.unrecorded = append(m.unrecorded, note)
	}
	m.hasBegun = true

	for len(m.unrecorded) > 0 {
		if err := m.Record(ctx, m.unrecorded[0]); err != nil {
			return err
		}
		m.unrecorded = m.unrecorded[1:]
	}

	return nil
}

// describeNews returns what a person reads of a note; empty if it has no news.
func describeNews(note runstate.OutageNote) string {
	var news []string
	for _, name := range slices.Sorted(maps.Keys(note.Outages)) {
		if note.Outages[name].To.IsZero() {
			news = append(news, name+" is down")
		} else {
			news = append(news, name+" is no longer down")
		}
	}

	for _, name := range slices.Sorted(maps.Keys(note.Stopping)) {
		_, isNamed := note.Outages[name]
		if len(note.Stopping[name]) > 0 {
			news = append(news, name+" is about to be down")
		} else if !isNamed {
			news = append(news, name+" has had no outage")
		}
	}

	return humanize.FirstFew(news, "; ")
}
