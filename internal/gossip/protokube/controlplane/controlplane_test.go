//go:build unix

package controlplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/testing/testca"
)

// A plane is a control-plane node with fakes of its API server (kubernetes.io/docs/reference/using-api/api-concepts)
// and of kOps's channels binary. TestAddonsOnARealControlPlane in package takeover has the real ones.
type plane struct {
	Config
	dir    string
	server *httptest.Server

	mu      sync.Mutex
	labels  map[string]string // of the node; nil before it is registered
	patches int
}

// channels prints what channels/cmd/channels/main.go and channels/pkg/cmd/apply_channel.go of kOps 1.35.1 print.
const channels = `#!/bin/sh
echo "$KUBECONFIG $*" >>"$(dirname "$0")/calls"
case $3 in
*hangs*) exec sleep 600 ;;
*broken*) printf 'I1225 12:00:00.%s addons.go:1] log\n\nerror loading channel "%s": file does not exist\n' $$ "$3" >&2; exit 1 ;;
*) [ -z "$4" ] || echo 'Updated "coredns.addons.k8s.io"' ;;
esac
`

func newPlane(t *testing.T, urls ...string) *plane {
	p, ca := &plane{dir: t.TempDir(), labels: map[string]string{"zone": "a"}}, testca.New(t)
	p.Config = Config{Channels: urls, Node: "i-0a1b", Kubeconfig: p.dir + "/kubeconfig", Binary: p.dir + "/channels"}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/namespaces/kube-system", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	mux.HandleFunc("/api/v1/nodes/i-0a1b", p.serveNode)
	p.server = httptest.NewUnstartedServer(mux)
	p.server.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, "127.0.0.1")}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	p.server.TLS.ClientCAs.AddCert(ca.Cert)
	p.server.StartTLS()
	t.Cleanup(p.server.Close)
	if err := errors.Join(os.WriteFile(p.Kubeconfig, []byte(ca.Kubeconfig(t, p.server.URL)), 0o600), os.WriteFile(p.Binary, []byte(channels), 0o755)); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *plane) serveNode(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var node nodeLabels
	if p.labels == nil {
		http.NotFound(w, r)
		return
	}
	if r.Method == http.MethodPatch && json.NewDecoder(r.Body).Decode(&node) == nil {
		maps.Copy(p.labels, node.Metadata.Labels)
		p.patches++
	}
	node.Metadata.Labels = p.labels
	json.NewEncoder(w).Encode(node)
}

func (p *plane) calls() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "calls")) // none yet
	return strings.ReplaceAll(string(text), p.dir, "")
}

// keep runs a Keeper until its state is as wanted, and returns its log.
func (p *plane) keep(t *testing.T, want string) string {
	t.Helper()
	var log strings.Builder
	k := NewKeeper(p.Config, slog.New(slog.NewTextHandler(&log, nil)))
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	for k.State() != want && ctx.Err() == nil {
		time.Sleep(5 * time.Millisecond)
	}
	stop()
	running.Wait()
	if got := k.State(); got != want {
		t.Fatalf("state %q; want %q", got, want)
	}
	return log.String()
}

func TestLabelsAreSetOnceAndChannelsAppliedInOrder(t *testing.T) {
	p := newPlane(t, "s3://store/bootstrap-channel.yaml", "s3://store/own.yaml")
	p.labels["node-role.kubernetes.io/control-plane"] = "true"
	log := p.keep(t, Done)
	if want := "/kubeconfig apply channel s3://store/bootstrap-channel.yaml --yes\n/kubeconfig apply channel s3://store/own.yaml --yes\n"; p.calls() != want {
		t.Errorf("calls\n%swant\n%s", p.calls(), want)
	}
	if !strings.Contains(log, "changed=coredns.addons.k8s.io") {
		t.Errorf("the log does not say what was updated:\n%s", log)
	}
	p.keep(t, Done)
	want := map[string]string{
		"zone": "a", "node-role.kubernetes.io/control-plane": "", "kops.k8s.io/kops-controller-pki": "", "node.kubernetes.io/exclude-from-external-load-balancers": "",
	}
	if !maps.Equal(p.labels, want) || p.patches != 1 {
		t.Errorf("labels %v after %d patches; want %v after one", p.labels, p.patches, want)
	}
}

func TestACheckChangesNothing(t *testing.T) {
	p := newPlane(t, "s3://store/own.yaml")
	if err := p.Check(t.Context()); err != nil || p.patches != 0 || p.calls() != "/kubeconfig apply channel s3://store/own.yaml\n" {
		t.Errorf("error %v, %d patches, calls %q", err, p.patches, p.calls())
	}
}

func TestWhatACheckFinds(t *testing.T) {
	for _, tt := range []struct {
		name  string
		spoil func(*plane)
		want  string
		early bool
	}{
		{"no kubeconfig", func(p *plane) { os.Remove(p.Kubeconfig) }, "kubeconfig: no such file", true},
		{"no API server", func(p *plane) { p.server.Close() }, "call the API server at 127.0.0.1:", true},
		{"a server of another cluster", func(p *plane) { os.WriteFile(p.Kubeconfig, []byte(testca.New(t).Kubeconfig(t, p.server.URL)), 0o600) }, "unknown authority", true},
		{"no node", func(p *plane) { p.labels = nil }, "node labels: the kubelet has not registered node i-0a1b", true},
		{"no program", func(p *plane) { os.Remove(p.Binary) }, "channels: no such file", false},
		{"a program that says nothing", func(p *plane) { os.WriteFile(p.Binary, []byte("#!/bin/sh\nexit 3\n"), 0o755) }, "channels: exit status 3", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newPlane(t, "s3://store/own.yaml")
			tt.spoil(p)
			if err := p.Check(t.Context()); err == nil || !strings.Contains(err.Error(), tt.want) || errors.As(err, new(notReadyError)) != tt.early {
				t.Errorf("error %v; want %q in it, and early to be %v", err, tt.want, tt.early)
			}
		})
	}
}

func TestFailingChannelBlocksNoOtherAndShowsNoSecret(t *testing.T) {
	p := newPlane(t, "https://me:hush@addons.test/broken.yaml?signature=hush", "s3://store/own.yaml")
	log := p.keep(t, `add-ons: https://addons.test/broken.yaml: error loading channel "https://addons.test/broken.yaml": file does not exist`)
	if !strings.Contains(p.calls(), "own.yaml --yes") || strings.Contains(log+p.String(), "hush") {
		t.Errorf("calls\n%slog\n%s%s", p.calls(), log, p)
	}
}

func TestHangingChannelBlocksNeitherLabelsNorShutdown(t *testing.T) {
	newPlane(t, "s3://store/hangs.yaml").keep(t, "add-ons: not done yet")
}

func TestATaskRunsEachMinuteAndSoonerWhileTheNodeBoots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		k := NewKeeper(Config{Node: "n"}, slog.New(slog.NewTextHandler(&log, nil)))
		early, broken := notReadyError{errors.New("refused")}, errors.New("broken")
		ends, began := []error{early, early, nil, nil, broken, broken, nil}, time.Now()
		ctx, stop := context.WithCancel(t.Context())
		var at []int
		k.runPeriodically(ctx, "node labels", func() ([]string, error) {
			if len(at) == len(ends) {
				stop()
				return nil, ctx.Err()
			}
			at = append(at, int(time.Since(began).Seconds()))
			return nil, ends[len(at)-1]
		})
		if want := []int{0, 5, 10, 70, 130, 190, 250}; !slices.Equal(at, want) {
			t.Errorf("done at seconds %v; want %v", at, want)
		}
		if lines := strings.Count(log.String(), "\n"); lines != 4 || k.State() != Done {
			t.Errorf("state %q; want four changes logged once each:\n%s", k.State(), &log)
		}
	})
}

func TestOnlyTheEndOfMuchOutputIsKept(t *testing.T) {
	var out tailBuffer
	for range 1000 {
		fmt.Fprintln(&out, strings.Repeat("log ", 250))
	}
	fmt.Fprint(&out, "\nthe reason\n")
	if got := out.lastParagraph(); got != "the reason" || len(out) > 2*maxTail {
		t.Errorf("%q of %d bytes", got, len(out))
	}
}
