package node

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
)

func TestEnrolmentBeginsWhenTheCAsKeyCanBeRead(t *testing.T) {
	const cluster = "atlas.k8s.local"
	dir := filepath.Join(t.TempDir(), "ca")
	if _, err := enrol.InitControlPlane(dir, cluster, []enrol.ControlPlaneNode{{Name: "cp-1"}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	n := &Node{log: log, conditions: newComponentErrorTracker(log), cfg: config.Config{Cluster: cluster, StateDir: dir, Discovery: &config.Discovery{CAKey: dir + "/later.key", Tokens: dir + "/tokens.json"}}}
	synctest.Test(t, func(t *testing.T) {
		mux := http.NewServeMux()
		offered := func() bool {
			_, pattern := mux.Handler(httptest.NewRequest(http.MethodPost, enrol.EnrolPath, nil))
			return pattern != ""
		}
		go n.retryRegisterEnrollment(t.Context(), mux)
		time.Sleep(3*identityPollInterval + time.Second)
		if offered() || len(n.conditions.list()) != 1 {
			t.Errorf("without the key: offered %v, conditions %q", offered(), n.conditions.list())
		}
		if err := os.Rename(dir+"/ca.key", n.cfg.Discovery.CAKey); err != nil {
			t.Fatal(err)
		}
		time.Sleep(identityPollInterval)
		if !offered() || len(n.conditions.list()) != 0 {
			t.Errorf("with it: offered %v, conditions %q", offered(), n.conditions.list())
		}
	})
}
