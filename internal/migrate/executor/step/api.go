package step

import (
	"bytes"
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/recovery"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/timing"
)

// readinessTimeout is longer than the API server's own for etcd, which is 2 s.
const readinessTimeout = 10 * time.Second

// AskAPI asks the API server whether it has etcd. The error says why it has not answered yes. One that refuses the
// credentials works, as far as anything can be done about it.
func (e *Env) AskAPI(ctx context.Context) (recovery.API, error) {
	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()

	get := func(path string) ([]byte, error) {
		return e.Kube.CoreV1().RESTClient().Get().AbsPath(path).MaxRetries(0).DoRaw(ctx)
	}

	_, err := get("/readyz/etcd")
	if apierrors.IsForbidden(err) {
		// Every user may get /readyz, whose answer names the checks that fail.
		checks, readyErr := get("/readyz")
		if bytes.Contains(checks, []byte("[-]etcd failed")) {
			err = readyErr
		}
	}

	switch {
	case err == nil, kube.IsDenied(err):
		return recovery.Ready, err
	case apierrors.IsInternalError(err):
		return recovery.EtcdDown, err
	}
	return recovery.Unreachable, err
}

// checkAttempts is how often [Env.CheckAPI] asks at most. One request may be lost, or reach an API server that is just starting.
const checkAttempts = 3

// CheckAPI is that of reconcile.APIChecker. Without an Env or a client it knows nothing against the API.
func (e *Env) CheckAPI(ctx context.Context) runstate.ClusterState {
	if e == nil || e.Kube == nil {
		return runstate.Stable
	}

	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()

	state := runstate.APIUnreachable
	for attempt := 1; ; attempt++ {
		switch api, _ := e.AskAPI(ctx); api {
		case recovery.Ready:
			return runstate.Stable
		case recovery.EtcdDown:
			state = runstate.EtcdDown
		case recovery.Unreachable:
		}

		if attempt == checkAttempts {
			return state
		}
		if timing.Sleep(ctx, time.Second) != nil {
			return state
		}
	}
}

// IsAPIDown reports whether the API server is unreachable or lacks etcd. Without a client that is unknown, and so false.
//
// A rollback leaves out checks if it is, so one failed request decides only if the API is already known to be down.
func (e *Env) IsAPIDown(ctx context.Context) bool {
	if e.Kube == nil {
		return false
	}
	for began := time.Now(); ; {
		api, _ := e.AskAPI(ctx)
		if api == recovery.Ready || e.apiWasDown.Load() || time.Since(began) >= e.MaxOutage {
			e.apiWasDown.Store(api != recovery.Ready)
			return api != recovery.Ready
		}
		if timing.Sleep(ctx, time.Second) != nil {
			return false
		}
	}
}

// WhileAPIServerStarts keeps a denial by the API server from counting as permanent. A new API server denies requests until it has read
// the roles.
func WhileAPIServerStarts(err error) error {
	if apierrors.IsForbidden(err) {
		return errors.New(err.Error())
	}
	return err
}
