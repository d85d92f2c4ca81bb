// Package labctl runs a lab in the background and controls it: the supervisor behind `muster lab up`, and the client behind
// the other lab commands. They communicate over a Unix socket in the lab's directory.
package labctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/fault"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
)

// Status is the current state of a lab.
type Status struct {
	Cluster  string       `json:"cluster"`
	Manifest string       `json:"manifest"` // the file that the lab was built from
	Dir      string       `json:"dir"`
	API      string       `json:"apiServer"` // the component that serves the API
	Since    time.Time    `json:"since"`
	Faults   []string     `json:"faults"` // those injected so far
	Nodes    []NodeStatus `json:"nodes"`
	Balancer *Balancer    `json:"loadBalancer,omitempty"` // nil for a cluster without
	// KopsGossip reports whether the mesh is kOps's.
	KopsGossip bool `json:"bridges"`
	// Kops reports whether workers boot as kOps's do.
	Kops bool `json:"kopsWorkers,omitempty"`
	// RemovedWorkers are the measurements of removed workers' probers, by name.
	RemovedWorkers map[string][]probe.Figures `json:"departed,omitempty"`
	// Losses are the periods in which a worker, removed or not, had no working path, by name.
	Losses map[string][]probe.Loss `json:"losses,omitempty"`
	// Stalls are the periods in which this machine did not run the lab's processes.
	Stalls stall.History `json:"stalls,omitempty"`
}

// Balancer is a lab's load balancer.
type Balancer struct {
	API       bool `json:"api"`       // it runs, with the API on it
	Discovery bool `json:"discovery"` // and the worker-facing service
}

// NodeStatus is one node of a lab.
type NodeStatus struct {
	Name         string                    `json:"name"`
	Role         string                    `json:"role"`
	Group        string                    `json:"group"`
	LaunchedWith lab.Template              `json:"born,omitempty"`   // workers: the template that they were made from
	Serves       bool                      `json:"serves,omitempty"` // control plane: made to serve workers
	Addr         string                    `json:"addr"`
	Hosts        string                    `json:"hostsFile"`
	Components   map[lab.Component]Process `json:"programs"`
	Working      []probe.Path              `json:"working,omitempty"` // workers: paths that work
	Probes       []probe.Figures           `json:"probes,omitempty"`
}

// Process is one process of a node.
type Process struct {
	PID    int   `json:"pid"`
	RSS    int64 `json:"rssBytes"`
	Gossip bool  `json:"gossips"`
}

// SocketPath returns where the supervisor of the lab in dir listens.
func SocketPath(dir string) string { return filepath.Join(dir, "control.sock") }

// Supervise runs a lab, built from a manifest, and serves its control socket until it is told to stop or ctx ends. The
// lab's own files are in dir/lab.
func Supervise(ctx context.Context, dir, manifest string, cfg lab.Config) error {
	cfg.Dir = filepath.Join(dir, "lab")
	return lab.Run(ctx, cfg, func(ctx context.Context, l *lab.Lab) error {
		ln, err := net.Listen("unix", SocketPath(dir))
		if err != nil {
			return err
		}
		return newSupervisor(l, cfg, manifest).serve(ctx, ln)
	})
}

// WithLab runs a lab for the duration of use, which gets the lab and a client of its control socket.
func WithLab(ctx context.Context, cfg lab.Config, use func(context.Context, *lab.Lab, Client) error) error {
	return lab.Run(ctx, cfg, func(ctx context.Context, l *lab.Lab) error {
		ln, err := net.Listen("unix", SocketPath(cfg.Dir))
		if err != nil {
			return err
		}
		serving, stop := context.WithCancel(ctx)
		served := make(chan error, 1)
		go func() { served <- newSupervisor(l, cfg, "").serve(serving, ln) }()
		err = use(ctx, l, Client{Dir: cfg.Dir})
		stop()
		return errors.Join(err, <-served)
	})
}

func newSupervisor(l *lab.Lab, cfg lab.Config, manifest string) *supervisor {
	s := &supervisor{lab: l, cfg: cfg, manifest: manifest, api: lab.APIServer, since: time.Now(), log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)), operating: make(chan struct{}, 1)}
	if cfg.Kubernetes.IsReal() {
		s.api = lab.KubeAPIServer
	}
	return s
}

// shutdownGrace is how long requests may take to end when the supervisor stops.
const shutdownGrace = time.Second

type supervisor struct {
	lab      *lab.Lab
	cfg      lab.Config
	manifest string
	api      lab.Component
	since    time.Time
	log      *slog.Logger

	background sync.WaitGroup // running faults and operations
	operating  chan struct{}  // semaphore of one, held by the running operation

	mu     sync.Mutex
	faults []string // guarded by mu
}

func (s *supervisor) serve(ctx context.Context, ln net.Listener) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer s.background.Wait()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, r *http.Request) {
		status, err := s.status(r.URL.Query().Has("outline"))
		respond(w, status, err)
	})
	mux.HandleFunc("POST /fault", func(w http.ResponseWriter, r *http.Request) {
		what, err := s.injectFault(ctx, r.URL.Query().Get("kind"), r.URL.Query().Get("node"))
		respond(w, what, err)
	})
	s.handleOperations(ctx, mux)
	mux.HandleFunc("POST /down", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, "stopping", nil)
		stop()
	})
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	var shutdown sync.WaitGroup
	shutdown.Go(func() {
		<-ctx.Done()
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
		defer cancel()
		if srv.Shutdown(grace) != nil {
			srv.Close()
		}
	})
	// Serve returns as soon as the shutdown begins, while requests may still be running.
	defer func() {
		stop()
		shutdown.Wait()
	}()
	if err := srv.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// injectFault starts a fault, on a node if it concerns one and node is not empty, and describes it.
func (s *supervisor) injectFault(ctx context.Context, name, node string) (string, error) {
	kind, err := fault.Find(name)
	if err == nil {
		err = kind.CheckApplicable(s.cfg)
	}
	if err != nil {
		return "", &lab.UsageError{Err: err}
	}
	injection := kind.Prepare(s.lab.Layout(), "")
	if node != "" && injection.Target != "" {
		if _, err := s.lab.RunningComponents(node); err != nil {
			return "", &lab.UsageError{Err: err}
		}
		injection.Target = node
	}
	what := fault.Describe(kind.What, injection.Target)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = append(s.faults, what)
	s.background.Go(func() {
		if err := injection.Run(ctx, s.lab, func(string) {}); err != nil {
			s.log.Error("fault", "kind", name, "err", err)
		}
	})
	return what, nil
}

// respond writes a value as JSON, or an error: 400 for the caller's, 500 for the lab's.
func respond(w http.ResponseWriter, v any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		code := http.StatusInternalServerError
		if errors.As(err, new(*lab.UsageError)) {
			code = http.StatusBadRequest
		}
		w.WriteHeader(code)
		v = map[string]string{"error": err.Error()}
	}
	_ = json.NewEncoder(w).Encode(v) // the client has disconnected
}

// status returns the lab's current state. brief omits the kernel's data about processes, which is slow to read.
func (s *supervisor) status(brief bool) (Status, error) {
	s.mu.Lock()
	st := Status{
		Cluster: s.cfg.Cluster.Name, Kops: s.cfg.Kops, Manifest: s.manifest, Dir: s.lab.Dir(), API: string(s.api), Since: s.since,
		Faults: append([]string{}, s.faults...), KopsGossip: s.lab.UsesKopsGossip(), Stalls: s.lab.Stalls(),
		RemovedWorkers: make(map[string][]probe.Figures), Losses: make(map[string][]probe.Loss),
	}
	s.mu.Unlock()
	layout := s.lab.Layout()
	if layout.LoadBalancer.IsValid() {
		st.Balancer = new(Balancer)
		st.Balancer.API, st.Balancer.Discovery = s.lab.LoadBalancerState()
	}
	for name, o := range s.lab.RemovedWorkers() {
		st.RemovedWorkers[name] = o.Figures
		if len(o.Losses) > 0 {
			st.Losses[name] = o.Losses
		}
	}
	for _, n := range layout.Nodes {
		ns, losses, err := s.nodeStatus(n, brief)
		if errors.Is(err, lab.ErrNoNode) {
			continue // removed meanwhile
		}
		if err != nil {
			return st, err
		}
		if len(losses) > 0 {
			st.Losses[n.Name] = losses
		}
		st.Nodes = append(st.Nodes, ns)
	}
	return st, nil
}

// nodeStatus returns a node's state and its API outages. brief omits the kernel's data about processes.
func (s *supervisor) nodeStatus(n lab.Node, brief bool) (NodeStatus, []probe.Loss, error) {
	ns := NodeStatus{Name: n.Name, Role: string(n.Role), Group: n.Group, Addr: n.Addr.String(), Components: make(map[lab.Component]Process)}
	var err error
	if ns.Hosts, err = s.lab.HostsFile(n.Name); err != nil {
		return ns, nil, err
	}
	running, err := s.running(n.Name, brief)
	if err != nil {
		return ns, nil, err
	}
	for _, r := range running {
		ns.Components[r.Component] = Process{PID: r.PID, RSS: r.Usage.RSS, Gossip: r.Gossips()}
	}
	o, err := s.lab.Observe(n.Name)
	if err != nil {
		return ns, nil, err
	}
	ns.Working, ns.Probes = o.Working, o.Figures
	if ns.LaunchedWith, err = s.lab.LaunchedWith(n.Name); err != nil {
		return ns, nil, err
	}
	ns.Serves, err = s.lab.ServesWorkers(n.Name)
	return ns, o.Losses, err
}

// running returns what runs on a node; if brief is set, only the names.
func (s *supervisor) running(node string, brief bool) (all []lab.Running, err error) {
	if !brief {
		return s.lab.Running(node)
	}
	components, err := s.lab.RunningComponents(node)
	for _, p := range components {
		all = append(all, lab.Running{Component: p})
	}
	return all, err
}
