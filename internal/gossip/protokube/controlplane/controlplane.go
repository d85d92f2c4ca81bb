// Package controlplane maintains add-ons and node labels, as protokube of kOps 1.28 to 1.35 does on a control-plane node:
// once the node's API server answers, it applies the cluster's add-ons and keeps the labels by which kops-controller
// finds the node, each minute (protokube/pkg/protokube/kube_boot.go). From kOps 1.36 on a static pod does both.
//
// It knows nothing of add-ons: kOps's channels binary, which nodeup installs beside protokube, applies them. A task
// that fails or hangs blocks neither the other task nor gossip.
package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/timing"
)

// Where nodeup puts them (nodeup/pkg/model/protokube.go).
const (
	KopsKubeconfig     = "/var/lib/kops/kubeconfig"
	KopsChannelsBinary = "/opt/kops/bin/channels"
)

// Config specifies the add-ons and node labels to maintain.
type Config struct {
	// Channels are the URLs of lists of add-ons, which are applied in this order.
	Channels []string
	// Node is the name in Kubernetes of the node that gets the control plane's labels; empty for none.
	Node string
	// Kubeconfig is the file with the API server's address and a certificate for it. It is read again each time. Required.
	Kubeconfig string
	// Binary is the path of kOps's channels. Required with Channels.
	Binary string
}

// String describes the configured tasks.
func (c Config) String() string {
	var all []string
	if c.Node != "" {
		all = append(all, "the labels of node "+c.Node)
	}
	for _, channel := range c.Channels {
		all = append(all, "the add-ons of "+redactURLSecrets(channel, channel))
	}
	return cmp.Or(strings.Join(all, ", "), "nothing")
}

// A task is a periodic job. Unless write is set, do is a dry run.
type task struct {
	name string
	do   func(ctx context.Context, api *apiClient, write bool) (changes []string, err error)
}

// tasks returns the periodic jobs that are configured: labeling the node, and applying add-ons.
func (c Config) tasks() (all []task) {
	if c.Node != "" {
		all = append(all, task{"node labels", c.ensureNodeLabels})
	}
	if len(c.Channels) > 0 {
		all = append(all, task{"add-ons", c.applyChannels})
	}
	return all
}

// A notReadyError is expected while a node boots.
type notReadyError struct{ error }

func (e notReadyError) Unwrap() error { return e.error }

// runTask runs a task once, if the API server answers.
func (c Config) runTask(ctx context.Context, d task, write bool) (changes []string, err error) {
	api, err := connect(ctx, c.Kubeconfig)
	if err != nil {
		return nil, notReadyError{err}
	}
	defer api.close()
	return d.do(ctx, api, write)
}

// Check does a dry run of all tasks and returns the first error.
func (c Config) Check(ctx context.Context) error {
	for _, d := range c.tasks() {
		if _, err := c.runTask(ctx, d, false); err != nil {
			return fmt.Errorf("%s: %w", d.name, err)
		}
	}
	return nil
}

// Done is the state of a Keeper whose tasks all succeeded the last time.
const Done = "ok"

// A Keeper maintains add-ons and node labels. Its methods are safe for concurrent use.
type Keeper struct {
	cfg Config
	log *slog.Logger

	mu         sync.Mutex
	lastErrors map[string]string // by task; empty after a success, missing until the first run ends
}

// NewKeeper returns a Keeper, whose Run keeps a control-plane node's labels and the cluster's add-ons applied.
func NewKeeper(cfg Config, log *slog.Logger) *Keeper {
	return &Keeper{cfg: cfg, log: log, lastErrors: make(map[string]string)}
}

// The intervals between runs of a task, as in protokube: normally, and while the API server or the Node does not exist
// yet.
const (
	syncInterval     = time.Minute
	notReadyInterval = 5 * time.Second
)

// Run periodically applies the control-plane node's labels and the add-on channels, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var all sync.WaitGroup
	for _, d := range k.cfg.tasks() {
		all.Go(func() {
			k.runPeriodically(ctx, d.name, func() ([]string, error) { return k.cfg.runTask(ctx, d, true) })
		})
	}
	all.Wait()
}

// runPeriodically calls do, the task called name, and logs its changes and errors, again and again until ctx ends.
func (k *Keeper) runPeriodically(ctx context.Context, name string, do func() (changes []string, err error)) {
	for {
		changes, err := do()
		for _, change := range changes {
			k.log.Info(name, "changed", change)
		}
		if ctx.Err() != nil {
			return
		}
		k.recordResult(name, err)
		wait := syncInterval
		if errors.As(err, new(notReadyError)) {
			wait = notReadyInterval
		}
		if timing.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// recordResult stores a task's result, and logs it if it has changed.
func (k *Keeper) recordResult(name string, err error) {
	errText := ""
	if err != nil {
		errText = humanize.JoinedErrors(err)
	}
	k.mu.Lock()
	was, ended := k.lastErrors[name]
	k.lastErrors[name] = errText
	k.mu.Unlock()
	switch {
	case ended && was == errText:
	case err != nil:
		k.log.Warn(name, "state", "failed; retrying", "reason", errText)
	default:
		k.log.Info(name, "state", "up to date")
	}
}

// State returns Done, or one line that lists the unfinished and failed tasks.
func (k *Keeper) State() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var open []string
	for _, d := range k.cfg.tasks() {
		switch errText, ended := k.lastErrors[d.name]; {
		case !ended:
			open = append(open, d.name+": not done yet")
		case errText != "":
			open = append(open, d.name+": "+errText)
		}
	}
	return cmp.Or(strings.Join(open, "; "), Done)
}
