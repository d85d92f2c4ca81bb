package protokube

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
)

func TestAServerThatTheRecordLacksStaysWhileItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestNode(t)
		m.write(t, "10.0.0.1\t"+testName, "10.0.0.2\t"+testName, "10.0.0.3\t"+testName, "10.0.0.4\t"+testName)
		health := servers{address(1): endpoint.Up, address(2): endpoint.Unknown, address(3): endpoint.Down, address(4): endpoint.Draining, address(9): endpoint.Down}
		var f fabric
		writer := f.join("writer")
		d, err := newDaemon(m.config("n1"), func(MeshConfig) (Mesh, error) { return f.join("n1"), nil }, func(string) {}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		d.table.keepsOmitted = true
		d.newChecker = func(string) (checker, error) { return &fakeChecker{servers: health}, nil }
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- d.run(ctx) }()

		for i, step := range []struct {
			record string
			wait   time.Duration
			want   []string
		}{
			{"10.0.0.9", 2 * time.Second, []string{"10.0.0.1", "10.0.0.2", "10.0.0.9"}},
			{"10.0.0.9", maxRetention / 2, []string{"10.0.0.1", "10.0.0.2", "10.0.0.9"}},
			{"10.0.0.1", maxRetention / 2, []string{"10.0.0.1"}},
			{"10.0.0.9", maxRetention - 2*time.Second, []string{"10.0.0.1", "10.0.0.9"}}, // its hour began again
			{"10.0.0.9", 4 * time.Second, []string{"10.0.0.9"}},
		} {
			if err := writer.Publish(testKey.String(), step.record); err != nil {
				t.Error(err)
			}
			synctest.Sleep(step.wait)
			if got := m.lookup(t, testName); !slices.Equal(got, step.want) {
				t.Errorf("step %d: the block has %v; want %v", i, got, step.want)
			}
			if entries, _ := d.table.hostEntries(); entries[0].Addr.String() != step.record {
				t.Errorf("step %d: %s comes before the recorded server", i, entries[0].Addr)
			}
			if s := d.report().Services[0]; len(s.Serving) != 1 || len(s.Known) != len(step.want) {
				t.Errorf("step %d: status has %+v; want the recorded server serving, and all known", i, s)
			}
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
