package protokube

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/hosts"
)

const controller = "kops-controller.internal.t.k8s.local"

// expect compares what the node resolves.
func (m testNode) expect(t *testing.T, when, name string, want ...string) {
	t.Helper()
	if got := m.lookup(t, name); !slices.Equal(got, want) {
		t.Errorf("%s: %s has %v; want %v", when, name, got, want)
	}
}

// A real protokube keeps every line for whose name it has no record (HostMap.ReplaceRecords in protokube/pkg/gossip/dns/hosts/hosts.go of
// kOps 1.35.2).
func TestTakingOverKeepsWhatNobodySpeaksOf(t *testing.T) {
	for name, value := range map[string]string{"not published yet": "", "outside the networks": "192.0.2.1"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newTestNode(t)
				m.write(t, "10.0.0.1\tapi.internal.t.k8s.local api.t.k8s.local", "10.0.0.2\t"+testName, "10.0.0.3\tshop.other.k8s.local *.odd", "127.0.0.1\tapi.t.k8s.local")
				var f fabric
				writer := f.join("writer")
				if value != "" {
					if err := writer.Publish(testKey.String(), value); err != nil {
						t.Fatal(err)
					}
				}
				if err := writer.Publish("dns/local/A/"+controller, "10.0.0.5"); err != nil {
					t.Fatal(err)
				}
				d, stop := m.boot(t, "n1", f.join("n1"))
				defer stop()
				time.Sleep(time.Minute)
				m.expect(t, "heard", controller, "10.0.0.5")
				m.expect(t, "standing", testName, "10.0.0.1", "10.0.0.2")
				m.expect(t, "standing, and a balancer's that has ended", "api.t.k8s.local", "10.0.0.1")
				m.expect(t, "of another cluster", "shop.other.k8s.local", "10.0.0.3")
				if r := d.report(); r.Hosts != "ok" {
					t.Errorf("hosts %q", r.Hosts)
				}
				if err := writer.Publish(testKey.String(), "10.0.0.7"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				m.expect(t, "something better", testName, "10.0.0.7")
			})
		})
	}
}

// Between two runs protokube itself was at work, and the control plane has new addresses.
func TestWhatStandsInTheFileBeatsWhatWasSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestNode(t)
		var f fabric
		writer := f.join("writer")
		if err := writer.Publish(testKey.String(), "10.0.0.1"); err != nil {
			t.Fatal(err)
		}
		_, stop := m.boot(t, "n1", f.join("n1"))
		time.Sleep(time.Second)
		stop()
		m.expect(t, "the first run", testName, "10.0.0.1")
		m.write(t, "10.0.0.8\t"+testName)
		var nobody fabric
		d, stop := m.boot(t, "n1", nobody.join("n1"))
		defer stop()
		for range 10 {
			time.Sleep(time.Second)
			m.expect(t, "the second", testName, "10.0.0.8")
		}
		// An administrator edits the block while no peer has a record.
		time.Sleep(time.Second) // not while the keeper reads it
		m.write(t, "10.0.0.9\t"+testName)
		time.Sleep(10 * time.Second)
		m.expect(t, "edited while nothing is heard", testName, "10.0.0.9")
		if got := d.report().Services[0].Serving; len(got) != 1 || got[0].Addr.Addr() != address(9) {
			t.Errorf("status says %v", got)
		}
	})
}

func TestAFailedSaveIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestNode(t)
		var f fabric
		writer := f.join("writer")
		d, stop := m.boot(t, "n1", f.join("n1"))
		defer stop()
		synctest.Wait()
		path := filepath.Join(m.dir, "state", "legacy-belief.json")
		if err := os.Mkdir(path, 0o755); err != nil { // as good as a full disk
			t.Fatal(err)
		}
		if err := writer.Publish(testKey.String(), "10.0.0.1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if all := strings.Join(d.report().Problems, "\n"); !strings.Contains(all, "cannot save the addresses for the next start") {
			t.Errorf("problems %q", all)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		time.Sleep(refreshInterval + time.Second)
		saved, err := readSaved(path)
		if err != nil || len(saved.entries) != 1 || saved.entries[0].Value != "10.0.0.1" {
			t.Errorf("saved %v, %v", saved, err)
		}
		if r := d.report(); len(r.Problems) != 0 {
			t.Errorf("problems %q", r.Problems)
		}
	})
}

func TestAWithdrawnServiceLeavesTheFileWhenItsRoomIsNeeded(t *testing.T) {
	m := newTestNode(t)
	b := newAddressTable(m.config("n1"), slog.New(slog.DiscardHandler))
	service := func(i int) legacy.Entry {
		return legacy.Entry{Key: fmt.Sprintf("dns/local/A/s%04d.t.k8s.local", i), Value: "10.0.0.1", Version: 1}
	}
	var all []legacy.Entry
	for i := range 256 {
		all = append(all, service(i))
	}
	block := func() string {
		t.Helper()
		entries, _ := b.hostEntries()
		content, _, err := hosts.Render(nil, entries)
		if err != nil || os.WriteFile(m.hosts(), content, 0o644) != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	b.update(all, time.Unix(1000, 0))
	block()
	all[0].Record = legacy.Record{Tombstone: true, Version: 2}
	b.update(all, time.Unix(1001, 0))
	if !strings.Contains(block(), "s0000.t") {
		t.Error("a withdrawn name went while there was room")
	}
	b.update(append(all, service(256)), time.Unix(1002, 0))
	if text := block(); strings.Contains(text, "s0000.t") || !strings.Contains(text, "s0256.t") {
		t.Error("the room of a withdrawn name was not used")
	}
}
