package node

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/testing/configtest"
)

// systemd kills a service that has not started in time, which helps nobody where the
// network is what is missing.
func TestADaemonThatKnowsNothingCountsAsStartedInTime(t *testing.T) {
	for _, tt := range []struct {
		name  string
		known time.Duration // 0 is never
		want  time.Duration // of READY
	}{
		{"an address is known soon", time.Second, time.Second},
		{"an address is known late", time.Minute, readyTimeout},
		{"no address is ever known", 0, readyTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var reported []string
				at := make(map[string]time.Duration)
				known := make(chan struct{})
				ctx, stop := context.WithCancel(t.Context())
				done := make(chan struct{})
				go func() {
					defer close(done)
					NotifyServiceManager(ctx, func(state string) {
						reported = append(reported, state)
						at[state] = time.Since(began)
					}, slog.New(slog.DiscardHandler), func() (bool, <-chan struct{}) {
						select {
						case <-known:
							return true, nil
						default:
							return false, known
						}
					})
				}()
				if tt.known > 0 {
					time.Sleep(tt.known)
					close(known)
				}
				time.Sleep(2 * time.Minute)
				stop()
				<-done
				if want := []string{"READY=1", "STOPPING=1"}; !slices.Equal(reported, want) {
					t.Errorf("said %q, want %q", reported, want)
				}
				if at["READY=1"] != tt.want {
					t.Errorf("ready after %v, want %v", at["READY=1"], tt.want)
				}
			})
		})
	}
}

// A missing token is noticed every ten seconds; it is logged once, and shown in the status.
func TestANodeThatCannotEnrollLogsWhyOnce(t *testing.T) {
	a := newAwaiting(t)
	a.remove("token")
	var log bytes.Buffer
	cfg := a.load()
	synctest.Test(t, func(t *testing.T) {
		n, err := New(cfg, Options{Binary: "muster-agent", Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		n.seedView()
		ctx, stop := context.WithTimeout(t.Context(), 10*identityPollInterval)
		defer stop()
		if err := n.maintainIdentity(ctx); err != nil {
			t.Error(err)
		}
		if creds, _ := n.identity.get(); creds != nil {
			t.Error("enrolled without a token")
		}
		if got := strings.Join(n.Report().Problems, "\n"); !strings.Contains(got, "not enrolled yet: ") || !strings.Contains(got, "no enrollment token at ") {
			t.Errorf("problems are %q", got)
		}
	})
	if got := strings.Count(log.String(), "no node certificate"); got != 1 {
		t.Errorf("%d lines about it, want 1:\n%s", got, log.String())
	}
}

func TestTheAgentRefusesAGossipMesh(t *testing.T) {
	dir := t.TempDir()
	hosts := filepath.Join(dir, "hosts")
	if err := os.WriteFile(hosts, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	cfg, err := configtest.Load(t, configtest.Worker+"overlay: {listen: \"127.0.0.1:7946\", keyring: k}\nhosts: {path: "+hosts+"}\nstateDir: "+dir+"\n")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg, Options{Binary: "muster-agent"}); err == nil || !strings.Contains(err.Error(), "muster-agent does not support gossip") {
		t.Errorf("got %v", err)
	}
}
