package lab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/timing"
)

// Observation is what a worker's prober has measured so far.
type Observation struct {
	Group    string
	Working  []probe.Path       // paths that work
	Streak   map[probe.Path]int // successful probes in a row, by path
	Figures  []probe.Figures
	Losses   []probe.Loss
	Failures []probe.Sample
	Stranded bool // it was there when the lab started, without a way to join
}

// Observe returns what a worker's prober has measured.
func (l *Lab) Observe(name string) (Observation, error) {
	m, err := l.machine(name)
	if err != nil {
		return Observation{}, err
	}
	if err := m.readSamples(); err != nil {
		return Observation{}, fmt.Errorf("samples of %s: %w", name, err)
	}
	return m.observation(), nil
}

// observation returns the API probe results of the node so far: working paths, counts, outages and failures.
func (m *machine) observation() Observation {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := Observation{
		Group:    m.Group,
		Working:  m.probes.Working(),
		Streak:   make(map[probe.Path]int),
		Figures:  m.probes.Figures(),
		Losses:   m.probes.Losses(),
		Failures: m.probes.Failures(),
		Stranded: m.cannotJoin,
	}
	for _, p := range o.Working {
		o.Streak[p] = m.probes.Streak(p)
	}
	return o
}

// collectSamples reads the workers' API probe results until ctx ends, so that checks see the present state and nothing
// is left unread when a node is powered off.
func (l *Lab) collectSamples(ctx context.Context) error {
	for range timing.Ticks(ctx, 200*time.Millisecond) {
		for m := range l.machinesOf(l.Layout().Workers()) {
			if err := m.readSamples(); err != nil {
				return fmt.Errorf("samples of %s: %w", m.Name, err)
			}
		}
	}

	return nil
}

// SamplesFile is the name of the file with a worker's samples, in its directory.
const SamplesFile = "probes.ndjson"

func (m *machine) samplesFile() (path string) { return m.path(SamplesFile) }

// readSamples adds to the node's tally the API probe results that its prober has written since the last call.
func (m *machine) readSamples() (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.probes.offset, err = ReadSamples(m.samplesFile(), m.probes.offset, m.probes.Add)
	return err
}

// ReadSamples passes to take every complete line of a prober's growing file from offset on, and returns the offset of
// the first line that it has not passed.
func ReadSamples(path string, offset int64, take func(probe.Sample)) (int64, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return offset, nil // the prober has not started yet
	}
	if err != nil {
		return offset, err
	}
	defer f.Close()
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return offset, err
	}
	lines := bufio.NewReader(f)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return offset, nil
		}
		if err != nil {
			return offset, err
		}
		var s probe.Sample
		if err := json.Unmarshal(line, &s); err != nil {
			return offset, fmt.Errorf("sample %.80q: %w", line, err)
		}
		offset += int64(len(line))
		take(s)
	}
}

// restartProbeTally records that the node was off. Its prober was killed, perhaps in the middle of a line, which is
// truncated here so that the next one stands alone.
func (m *machine) restartProbeTally() {
	_ = m.readSamples() // collectSamples reports errors
	m.mu.Lock()
	defer m.mu.Unlock()
	if info, err := os.Stat(m.samplesFile()); err == nil {
		_ = os.Truncate(m.samplesFile(), min(info.Size(), m.probes.offset))
	}
	m.probes.Restart()
}

// RunningComponents returns the lab's components that run on a node. Unlike [Lab.Running] it does not read the kernel's
// tables of sockets, which probes make long.
func (l *Lab) RunningComponents(name string) ([]Component, error) {
	m, err := l.machine(name)
	if err != nil {
		return nil, err
	}
	return slices.Collect(maps.Keys(m.liveProcesses())), nil
}

// liveProcesses returns the processes on the node that have not ended.
func (m *machine) liveProcesses() map[Component]*proc.Process {
	m.mu.Lock()
	defer m.mu.Unlock()
	live := maps.Clone(m.running)
	maps.DeleteFunc(live, func(p Component, _ *proc.Process) bool { return !m.isRunningLocked(p) })
	return live
}

// Running is one process on a node, according to the kernel.
type Running struct {
	Component Component
	PID       int
	Usage     proc.Usage
	Sockets   []proc.Socket
}

// Running returns the processes that run on a node now. Foreign processes that listen on a gossip port of the node are
// included as UnknownProcess, so that gossip is noticed whoever does it.
func (l *Lab) Running(name string) ([]Running, error) {
	m, err := l.machine(name)
	if err != nil {
		return nil, err
	}
	processes := m.liveProcesses()
	// Read before those of each process, so that a socket opened in between is not attributed to an unknown process.
	listening, err := m.listeners(processes)
	if err != nil {
		return nil, err
	}
	var all []Running
	for p, process := range processes {
		usage, err := process.Usage()
		if errors.Is(err, os.ErrProcessDone) {
			continue
		}
		if err != nil {
			return nil, err
		}
		sockets, err := proc.SocketsOf(process.PID(), listening)
		if err != nil {
			return nil, err
		}
		all = append(all, Running{Component: p, PID: process.PID(), Usage: usage, Sockets: sockets})
	}
	slices.SortFunc(all, func(a, b Running) int { return a.PID - b.PID })
	space, addr := m.network()
	unknownListeners := slices.DeleteFunc(listening, func(s proc.Socket) bool {
		ours := space != nil || s.Local.Addr() == addr
		return !ours || !slices.Contains(gossipPorts, s.Local.Port()) || slices.ContainsFunc(all, func(r Running) bool { return slices.Contains(r.Sockets, s) })
	})
	if len(unknownListeners) > 0 {
		all = append(all, Running{Component: UnknownProcess, Sockets: unknownListeners})
	}
	return all, nil
}

// listeners returns the listening sockets in the node's network namespace; without namespaces those of all nodes. A
// namespace without processes has none.
func (m *machine) listeners(processes map[Component]*proc.Process) ([]proc.Socket, error) {
	pid := os.Getpid()
	if space, _ := m.network(); space != nil {
		if len(processes) == 0 {
			return nil, nil
		}
		for _, process := range processes {
			pid = process.PID()
		}
	}
	all, err := proc.NamespaceListeners(pid)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // it has just ended
	}
	return all, err
}

// gossipPorts are the ports of gossip meshes: Muster's own and kOps's four.
var gossipPorts = []uint16{config.MeshPort, kops.DNSControllerMemberlistPort, kops.DNSControllerWeavePort, kops.ProtokubeWeavePort, kops.ProtokubeMemberlistPort}

// Gossips reports whether r is muster-peer, whatever protocol it speaks, or listens on a gossip port.
func (r Running) Gossips() bool { return r.Component == Peer || len(r.GossipSockets()) > 0 }

// GossipSockets returns the sockets of r on gossip ports.
func (r Running) GossipSockets() []proc.Socket {
	return slices.DeleteFunc(slices.Clone(r.Sockets), func(s proc.Socket) bool { return !slices.Contains(gossipPorts, s.Local.Port()) })
}

// Report returns the status of a node daemon.
func (l *Lab) Report(ctx context.Context, name string, p Component) (status.Report, error) {
	m, err := l.machine(name)
	if err != nil {
		return status.Report{}, err
	}
	return status.FetchReport(ctx, config.Status{Socket: m.statusSocketPath(p)})
}
