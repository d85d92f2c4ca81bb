package takeover

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/protokube"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// fakeSystemd has protokube's unit in a state, and counts restarts. What the real one does, TestTakingOverOnSystemd shows.
type fakeSystemd struct {
	unit     Unit
	restarts int
}

func (f *fakeSystemd) Unit(context.Context) (Unit, error) { return f.unit, nil }
func (f *fakeSystemd) Restart(context.Context) error      { f.restarts++; return nil }

// newPlace returns a node on which protokube runs with args, resolves the API to 10.0.0.1, and has the matching record.
func newPlace(t *testing.T, args ...string) (Installer, *fakeSystemd, *strings.Builder) {
	t.Helper()
	root := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	args = append([]string{"/opt/kops/bin/protokube", "--cloud=metal", "--node-name=n", "--cluster=atlas.k8s.local", "--seeds=10.0.0.1",
		"--networks=10.0.0.0/8", "--status=off", "--hosts-file=" + root + "/hosts", "--state-dir=" + root + "/state"}, args...)
	write("proc/7/cmdline", strings.Join(args, "\x00")+"\x00")
	write("proc/7/environ", "MUSTER_TEST_REGION=eu\x00KUBECONFIG=/no/kubeconfig\x00")
	write("proc/7/exe", "protokube")
	write(realPath, "protokube")
	write("muster-peer", "muster-peer")
	write("hosts", "127.0.0.1 localhost\n"+hosts.GuardBegin+"\n10.0.0.1\t"+apiName+"\n"+hosts.GuardEnd+"\n")
	f := &fakeSystemd{unit: Unit{Loaded: true, Active: true, MainPID: 7}}
	out := new(strings.Builder)
	return Installer{
		Systemd: f, Binary: filepath.Join(root, "muster-peer"), Root: root, Timeout: 50 * time.Millisecond, Out: out,
		Read: func(context.Context, protokube.Config) ([]legacy.Entry, error) {
			return []legacy.Entry{{Key: "dns/local/A/" + apiName, Value: "10.0.0.1", Version: 1}}, nil
		},
	}, f, out
}

func TestWhatIsNotTakenOver(t *testing.T) {
	for _, tt := range []struct {
		name   string
		args   []string
		change func(*Installer, *fakeSystemd)
		code   int
		want   string
	}{
		{"a control-plane node whose add-ons cannot be applied", []string{"--master=true", "--bootstrap-master-node-labels"}, func(*Installer, *fakeSystemd) {}, 4, "node labels: open /no/kubeconfig"},
		{"a control-plane node that does not gossip", []string{"--master=true", "--gossip=false"}, func(*Installer, *fakeSystemd) {}, 2, "has no benefit"},
		{"a node that would resolve other addresses", nil, func(p *Installer, _ *fakeSystemd) {
			p.Read = func(context.Context, protokube.Config) ([]legacy.Entry, error) {
				return []legacy.Entry{{Key: "dns/local/A/" + apiName, Value: "10.0.0.2", Version: 1}}, nil
			}
		}, 4, `"10.0.0.1" would become "10.0.0.2"`},
		{"a node that would trust no record", nil, func(p *Installer, _ *fakeSystemd) {
			p.Read = func(context.Context, protokube.Config) ([]legacy.Entry, error) {
				return []legacy.Entry{{Key: "dns/local/A/" + apiName, Value: "192.0.2.1", Version: 1}}, nil
			}
		}, 4, "as --networks to MUSTER_ARGS"},
		{"a protokube that does not answer", nil, func(p *Installer, _ *fakeSystemd) {
			p.Read = func(context.Context, protokube.Config) ([]legacy.Entry, error) { return nil, errors.New("refused") }
		}, 4, "read the records of this node's protokube: refused"},
		{"a node without protokube", nil, func(_ *Installer, f *fakeSystemd) { f.unit = Unit{} }, 2, "has no protokube.service"},
		{"a protokube that is stopped", nil, func(_ *Installer, f *fakeSystemd) { f.unit.Active = false }, 2, "systemctl start protokube"},
		{"flags that are wrong", []string{"--gossip-protocol=serf"}, func(*Installer, *fakeSystemd) {}, 2, "want mesh or memberlist"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, f, _ := newPlace(t, tt.args...)
			tt.change(&p, f)
			err := p.TakeOver(t.Context(), true)
			if err == nil || exitCode(err) != tt.code || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v; want %q in it and exit %d", err, tt.want, tt.code)
			}
			if taken, _ := p.hasDropIn(); taken || f.restarts != 0 {
				t.Errorf("drop-in there: %v, %d restarts", taken, f.restarts)
			}
		})
	}
}

func TestNothingChangesWithoutYes(t *testing.T) {
	p, f, out := newPlace(t)
	if err := p.TakeOver(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if taken, _ := p.hasDropIn(); taken || f.restarts != 0 || !strings.Contains(out.String(), "add --yes") {
		t.Errorf("drop-in there: %v, %d restarts, said %s", taken, f.restarts, out)
	}
	if entries, err := os.ReadDir(filepath.Join(p.Root, "state")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("state directory: %v, %v", entries, err)
	}
}

// The unit's process is still protokube: muster-peer fell back to it.
func TestABinaryThatFallsBackIsUninstalled(t *testing.T) {
	p, f, _ := newPlace(t)
	err := p.TakeOver(t.Context(), true)
	if err == nil || exitCode(err) != 1 || !strings.Contains(err.Error(), "protokube started instead") {
		t.Errorf("error %v", err)
	}
	if taken, _ := p.hasDropIn(); taken || f.restarts != 2 {
		t.Errorf("drop-in there: %v, %d restarts", taken, f.restarts)
	}
}

func TestThePlaceIsNotGivenToNobody(t *testing.T) {
	p, f, _ := newPlace(t)
	if err := errors.Join(p.writeDropIn(), os.Remove(p.pathUnderRoot(realPath))); err != nil {
		t.Fatal(err)
	}
	if err := p.Release(t.Context(), true); exitCode(err) != 4 || f.restarts != 0 {
		t.Errorf("error %v, %d restarts", err, f.restarts)
	}
}
