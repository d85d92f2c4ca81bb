package labctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
	"github.com/muster-dev/muster/internal/rehearse/labgate"
)

// Operation is an operation of a lab. Operations are idempotent: one with an unknown outcome may be repeated.
type Operation string

// The operations. Those on a node take its name; AddWorker takes the name and the group of the new node.
const (
	ServeDiscovery  Operation = "serve-discovery"
	ExposeDiscovery Operation = "expose-discovery"
	LeaveGossip     Operation = "leave-gossip"
	JoinGossip      Operation = "join-gossip"
	AddWorker       Operation = "add-worker"
	RemoveWorker    Operation = "remove-worker"
	Reboot          Operation = "reboot"
)

// operationFunc returns the lab method for o, such as a reboot, bound to node and, for AddWorker, the instance group.
func (s *supervisor) operationFunc(o Operation, group, node string) (func(context.Context) error, error) {
	onNode := map[Operation]func(context.Context, string) error{
		ServeDiscovery: s.lab.ServeDiscovery,
		LeaveGossip:    s.lab.LeaveGossip,
		JoinGossip:     s.lab.JoinGossip,
		RemoveWorker:   s.lab.RemoveWorker,
		AddWorker:      func(ctx context.Context, name string) error { return s.lab.AddWorker(ctx, group, name) },
		Reboot:         func(ctx context.Context, name string) error { return s.lab.Reboot(ctx, name, lab.RebootTime) },
	}
	if do, ok := onNode[o]; ok {
		if node == "" {
			return nil, fmt.Errorf("operation %s needs a node", o)
		}
		return func(ctx context.Context) error { return do(ctx, node) }, nil
	}
	if o == ExposeDiscovery {
		return s.lab.ExposeDiscovery, nil
	}
	return nil, fmt.Errorf("unknown lab operation %q", o)
}

// runOperation completes an operation even if the client disconnects, as a cloud does. Operations run one at a time, so
// that one that reverts another waits for it.
func (s *supervisor) runOperation(ctx, requestCtx context.Context, do func(context.Context) error) error {
	done := make(chan error, 1)
	s.background.Go(func() {
		select {
		case s.operating <- struct{}{}:
			defer func() { <-s.operating }()
		case <-ctx.Done():
			done <- ctx.Err()
			return
		}
		ctx, cancel := context.WithTimeout(ctx, operationTimeout)
		defer cancel()
		began := time.Now()
		err := do(ctx)
		done <- s.lab.Stalls().Annotate(err, began, time.Now())
	})
	select {
	case err := <-done:
		return err
	case <-requestCtx.Done():
		return context.Cause(requestCtx)
	}
}

// handleOperations registers the handlers for executors. Operations that they start end with ctx.
func (s *supervisor) handleOperations(ctx context.Context, mux *http.ServeMux) {
	mux.HandleFunc("POST /operate", func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		do, err := s.operationFunc(Operation(q.Get("do")), q.Get("group"), q.Get("node"))
		if err == nil {
			err = s.runOperation(ctx, r.Context(), do)
		}
		respond(w, "done", err)
	})
	mux.HandleFunc("GET /gate", func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		gate, err := labgate.New(s.lab, s.cfg.Cluster.Name, labgate.Kind(q.Get("kind")), q.Get("node"))
		if err != nil {
			respond(w, nil, err)
			return
		}
		var a gateResult
		a.Verdict, a.Reason = gate.Check(r.Context())
		respond(w, a.unknownIfStalled(s.lab.Stalls(), gate.Within), nil)
	})
	mux.HandleFunc("GET /declared", func(w http.ResponseWriter, _ *http.Request) { respond(w, s.lab.Declared(), nil) })
	mux.HandleFunc("PUT /declared", func(w http.ResponseWriter, r *http.Request) {
		var d lab.Declared
		err := json.NewDecoder(io.LimitReader(r.Body, maxBody)).Decode(&d)
		if err == nil {
			err = s.runOperation(ctx, r.Context(), func(ctx context.Context) error { return s.lab.Declare(ctx, d) })
		}
		respond(w, "done", err)
	})
	mux.HandleFunc("GET /samples", func(w http.ResponseWriter, _ *http.Request) {
		files := make(map[string]string)
		for _, n := range s.lab.Layout().Workers() {
			files[n.Name] = filepath.Join(s.lab.Dir(), n.Name, lab.SamplesFile)
		}
		respond(w, files, nil)
	})
	mux.HandleFunc("GET /tail", func(w http.ResponseWriter, r *http.Request) {
		tail, err := s.lab.Tail(r.URL.Query().Get("node"))
		respond(w, tail, err)
	})
}

type gateResult struct {
	Verdict journal.Verdict `json:"verdict"`
	Reason  string          `json:"reason"`
}

// unknownIfStalled returns the result as unknown, with the reason, if stalls have kept the gate from passing within its time.
func (a gateResult) unknownIfStalled(stalls stall.History, within time.Duration) gateResult {
	now := time.Now()
	if a.Verdict == journal.Pass || !stalls.ExplainsTimeout(now.Add(-within), now) {
		return a
	}
	return gateResult{journal.Unknown, a.Reason + "; " + stalls.Describe(now.Add(-within), now)}
}

// operationTimeout bounds an operation. The longest creates a machine and waits for its daemon.
const operationTimeout = time.Minute

// Operate performs an operation and returns when it has ended. group is for AddWorker, node for operations on a node.
func (c Client) Operate(ctx context.Context, o Operation, group, node string) error {
	query := url.Values{"do": {string(o)}, "group": {group}, "node": {node}}
	var ignored string
	// Longer than the lab's own timeout and that of a preceding operation, so that the lab's error arrives.
	return c.call(ctx, 2*operationTimeout+callTimeout, http.MethodPost, "/operate?"+query.Encode(), nil, &ignored)
}

// Gate returns a gate that is checked in the lab. Its verdict is unknown if the lab does not respond.
func (c Client) Gate(cluster string, kind labgate.Kind, node string) (reconcile.Gate, error) {
	gate, err := labgate.New(nil, cluster, kind, node)
	query := url.Values{"kind": {string(kind)}, "node": {node}}
	gate.Check = func(ctx context.Context) (journal.Verdict, string) {
		var a gateResult
		if err := c.call(ctx, operationTimeout, http.MethodGet, "/gate?"+query.Encode(), nil, &a); err != nil {
			a = gateResult{journal.Unknown, err.Error()}
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				a = a.unknownIfStalled(c.stalls(context.WithoutCancel(ctx)), gate.Within)
			}
		}
		return a.Verdict, a.Reason
	}
	return gate, err
}

// stalls returns the stalls of the lab's machine, or none if the lab does not answer promptly.
func (c Client) stalls(ctx context.Context) stall.History {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	st, _ := c.BriefStatus(ctx) // the caller has an error to report already
	return st.Stalls
}

// Declared returns the lab's simulated state store and cloud: spec, launch templates, IAM and add-ons.
func (c Client) Declared(ctx context.Context) (d lab.Declared, err error) {
	err = c.call(ctx, callTimeout, http.MethodGet, "/declared", nil, &d)
	return d, err
}

// Declare fetches the lab's simulated spec, launch templates, IAM and add-ons, applies change, and stores the result.
func (c Client) Declare(ctx context.Context, change func(*lab.Declared)) error {
	d, err := c.Declared(ctx)
	if err != nil {
		return err
	}
	change(&d)
	var ignored string
	return c.call(ctx, 2*operationTimeout+callTimeout, http.MethodPut, "/declared", d, &ignored)
}

// Samples returns the files that the workers' probers write, by node: one line of JSON per probe.
func (c Client) Samples(ctx context.Context) (files map[string]string, err error) {
	err = c.call(ctx, callTimeout, http.MethodGet, "/samples", nil, &files)
	return files, err
}

// Tail returns the ends of the logs of a node's processes.
func (c Client) Tail(ctx context.Context, node string) (tail string, err error) {
	err = c.call(ctx, callTimeout, http.MethodGet, "/tail?"+url.Values{"node": {node}}.Encode(), nil, &tail)
	return tail, err
}
