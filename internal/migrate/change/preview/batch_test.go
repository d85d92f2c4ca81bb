package preview

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// slowKops returns a binary whose previews take some time. It calls begin for the first lines of each, and end afterwards.
func slowKops(takes time.Duration, begin func() string, end func()) *kopsbin.Kops {
	return &kopsbin.Kops{Start: func(ctx context.Context, _ []string, out io.Writer) error {
		fmt.Fprint(out, begin())
		defer end()

		select {
		case <-time.After(takes):
			_, err := fmt.Fprintln(out, "No changes need to be applied")
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}}
}

func quietKops(takes time.Duration) *kopsbin.Kops {
	return slowKops(takes, func() string { return "" }, func() {})
}

func anyRequest() Request { return Request{Cluster: "atlas.k8s.local", Store: new(mem.Store)} }

func noImage(string) bool { return false }

func TestABatchTakesAsLongAsItsLongestPreview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		batch := NewBatch(t.Context(), func(doing string) { said = append(said, doing) })
		defer batch.Close()

		began := time.Now()
		all := []*Pending{
			batch.Start("the migration", quietKops(10*time.Second), anyRequest()),
			batch.Start("today's spec", quietKops(30*time.Second), anyRequest()),
		}
		for _, p := range all {
			if _, err := p.Wait(noImage); err != nil {
				t.Fatal(err)
			}
		}

		if took := time.Since(began); took != 30*time.Second {
			t.Errorf("the batch took %v, want 30s", took)
		}
		want := []string{
			"kOps is previewing the migration (1 preview left)",
			"kOps is previewing the migration (2 previews left)",
			"kOps is previewing today's spec (1 preview left)",
			"Comparing kOps's previews with the cluster",
		}
		if !slices.Equal(said, want) {
			t.Errorf("the batch said %q, want %q", said, want)
		}
	})
}

func TestClosingABatchStopsItsPreviews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended atomic.Bool
		batch := NewBatch(t.Context(), func(string) {})
		batch.Start("the migration", slowKops(time.Minute, func() string { return "" }, func() { ended.Store(true) }), anyRequest())
		synctest.Wait()

		began := time.Now()
		batch.Close()
		if took := time.Since(began); took != 0 || !ended.Load() {
			t.Errorf("Close took %v, and kOps has ended: %v; want it to end at once", took, ended.Load())
		}
	})
}

// This registry answers one client at a time, and refuses another image each time.
func TestPreviewsThatExceedARateLimitTogetherAreRepeatedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clients, runs atomic.Int32
		lookUp := func() string {
			run := runs.Add(1)
			if clients.Add(1) == 1 {
				return ""
			}
			return fmt.Sprintf("W0104 10:00:00.000000 1 builder.go:288] failed to digest image \"example.com/image:%d\": TOOMANYREQUESTS\n", run)
		}
		kops := slowKops(10*time.Second, lookUp, func() { clients.Add(-1) })

		batch := NewBatch(t.Context(), func(string) {})
		defer batch.Close()
		var all []*Pending
		for range 4 {
			all = append(all, batch.Start("the migration", kops, anyRequest()))
		}

		for i, p := range all {
			if result, err := p.Wait(noImage); err != nil || len(result.Undigested) > 0 {
				t.Errorf("preview %d lacks the digests of %q, with the error %v; want neither", i, result.Undigested, err)
			}
		}
		if got := runs.Load(); got != 7 {
			t.Errorf("kOps ran %d times, want 4 at once and then 3 alone", got)
		}
	})
}
