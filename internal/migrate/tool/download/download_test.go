package download

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/kops"
)

const (
	pinnedVersion   = "1.36.2"
	unpinnedVersion = "1.36.99"
)

var (
	content    = bytes.Repeat([]byte("kops"), 1<<19)
	contentSum = fmt.Sprintf("%x", sha256.Sum256(content))
	// tunnel is the last host to which the proxy was asked for a tunnel.
	tunnel atomic.Value
)

// TestMain makes a local server the proxy for all hosts but loopback, so no test reaches the network. The proxy refuses
// tunnels, and answers plain requests as a mirror.
func TestMain(m *testing.M) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			tunnel.Store(r.Host)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		serveRelease(w, r)
	}))
	defer proxy.Close()
	for name, value := range map[string]string{"HTTPS_PROXY": proxy.URL, "HTTP_PROXY": proxy.URL, "NO_PROXY": ""} {
		os.Setenv(name, value)
		os.Setenv(strings.ToLower(name), value)
	}
	m.Run()
}

// serveRelease serves the files of any version, under the names that kOps's hack/promote-to-github.sh gives them.
func serveRelease(w http.ResponseWriter, r *http.Request) {
	switch m := regexp.MustCompile(`^/kops/v[\d.]+/kops-linux-arm64(\.sha256)?$`).FindStringSubmatch(r.URL.Path); {
	case m == nil:
		http.NotFound(w, r)
	case m[1] != "":
		fmt.Fprintln(w, contentSum)
	default:
		w.Header().Set("Content-Length", strconv.Itoa(len(content)))
		w.Write(content)
	}
}

func set[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

// newCache returns a cache that does not exist yet below root, with a mirror whose URL has credentials.
func newCache(t *testing.T, mirror http.HandlerFunc) (c Cache, root string) {
	set(t, &thisSystem, "linux-arm64")
	set(t, &checksums, pinnedVersion+" linux-arm64 "+contentSum+"\n")
	server := httptest.NewServer(mirror)
	t.Cleanup(server.Close)
	root = t.TempDir()
	return Cache{Dir: filepath.Join(root, "muster", "kops"), Mirror: "http://s3cret:s3cret@" + server.Listener.Addr().String() + "/kops/?token=s3cret"}, root
}

func wantBinary(t *testing.T, c Cache, version string, pinned bool) {
	t.Helper()
	got, err := c.Get(t.Context(), version, nil)
	path, present := c.Path(version)
	if data, _ := os.ReadFile(path); err != nil || got != (Binary{path, pinned}) || !present || !bytes.Equal(data, content) {
		t.Errorf("got %+v, %v; %s has %d bytes, present: %v", got, err, path, len(data), present)
	}
}

func wantFailure(t *testing.T, err error, root, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got %v, want one line with %q and no credentials", err, want)
	}
	if left, _ := os.ReadDir(root); len(left) > 0 {
		t.Errorf("%s was left behind", left[0].Name())
	}
}

func TestABinaryIsDownloadedOnceAndAgainIfItIsDamaged(t *testing.T) {
	for version, pinned := range map[string]bool{pinnedVersion: true, unpinnedVersion: false} {
		t.Run(version, func(t *testing.T) {
			var binaries, sums atomic.Int32
			c, _ := newCache(t, func(w http.ResponseWriter, r *http.Request) {
				if _, password, _ := r.BasicAuth(); password != "s3cret" || r.URL.RawQuery != "token=s3cret" {
					t.Errorf("the mirror got no credentials: %v", r.URL)
				}
				if strings.HasSuffix(r.URL.Path, ".sha256") {
					sums.Add(1)
				} else {
					binaries.Add(1)
				}
				serveRelease(w, r)
			})
			path, present := c.Path(version)
			if present {
				t.Error("an empty cache has the binary")
			}
			wantBinary(t, c, version, pinned)
			wantBinary(t, c, version, pinned)
			os.WriteFile(path, []byte("damaged"), 0o755)
			wantBinary(t, c, version, pinned)
			if binaries.Load() != 2 || (sums.Load() == 0) != pinned {
				t.Errorf("%d requests for the binary, %d for its checksum", binaries.Load(), sums.Load())
			}
		})
	}
}

func TestProgressHasTheTotalIfTheServerSendsIt(t *testing.T) {
	for want, mirror := range map[int64]http.HandlerFunc{
		int64(len(content)): serveRelease,
		-1:                  func(w http.ResponseWriter, _ *http.Request) { w.Write(content) },
	} {
		c, _ := newCache(t, mirror)
		var done, total int64
		if _, err := c.Get(t.Context(), pinnedVersion, func(d, t int64) { done, total = d, t }); err != nil || done != int64(len(content)) || total != want {
			t.Errorf("got %d of %d, %v; want a total of %d", done, total, err, want)
		}
	}
}

func sendHalf(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", strconv.Itoa(len(content)))
	w.Write(content[:len(content)/2])
}

func sendHalfAndStall(w http.ResponseWriter, r *http.Request) {
	sendHalf(w, r)
	<-r.Context().Done()
}

func TestAFailedDownloadIsOneLineAndLeavesNothing(t *testing.T) {
	text := func(s string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, s) }
	}
	redirect := func(to string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, to, http.StatusFound) }
	}
	trickle := func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			w.Write([]byte("k"))
			w.(http.Flusher).Flush()
			time.Sleep(time.Millisecond)
		}
	}
	for _, tt := range []struct {
		name, version string
		mirror        http.HandlerFunc
		shorten       *time.Duration
		want          string
	}{
		{"another binary", pinnedVersion, text("other"), nil, "wrong SHA-256 checksum: the file has d9298a10d1b0, but the release has " + contentSum[:12]},
		{"another .sha256", unpinnedVersion, text(contentSum + "  kops\r\n"), nil, "but its .sha256 file has " + contentSum[:12]},
		{"a page as .sha256", unpinnedVersion, text("<html>Sign in"), nil, ".sha256: the file has no SHA-256 checksum"},
		{"an endless .sha256", unpinnedVersion, text(string(content)), nil, "more than 1,024 bytes"},
		{"no binary", pinnedVersion, http.NotFound, nil, "/kops/v1.36.2/kops-linux-arm64: the server answers 404 Not Found"},
		{"no .sha256", unpinnedVersion, http.NotFound, nil, "kops-linux-arm64.sha256: the server answers 404"},
		{"cut", pinnedVersion, sendHalf, nil, "the connection ended after 1,048,576 bytes"},
		{"no answer", pinnedVersion, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, &stallTimeout, "nothing was received for 200 ms"},
		{"a stall", pinnedVersion, sendHalfAndStall, &stallTimeout, "nothing was received for 200 ms"},
		{"a trickle", pinnedVersion, trickle, &totalTimeout, "it did not finish in 200 ms"},
		{"too large", pinnedVersion, text(string(content) + "x"), nil, "more than 2,097,152 bytes"},
		{"announced as too large", pinnedVersion, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9999999") }, nil, "more than 2,097,152 bytes"},
		{"a loop", pinnedVersion, redirect("/again?token=s3cret"), nil, "redirects in a loop"},
		{"a redirect to plain http", unpinnedVersion, redirect("http://mirror.test/kops"), nil, "redirects to plain http"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, root := newCache(t, tt.mirror)
			set(t, &maxBinary, int64(len(content)))
			if tt.shorten != nil {
				set(t, tt.shorten, 200*time.Millisecond)
			}
			_, err := c.Get(t.Context(), tt.version, nil)
			wantFailure(t, err, root, tt.want)
			wantFailure(t, err, root, "--kops-mirror, or pass your own binary")
		})
	}
}

func TestAnInterruptLeavesNothing(t *testing.T) {
	c, root := newCache(t, sendHalfAndStall)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := c.Get(ctx, pinnedVersion, func(int64, int64) { cancel() })
	wantFailure(t, err, root, "interrupted")
	if !errors.Is(err, context.Canceled) {
		t.Errorf("%v is no cancellation", err)
	}
}

func TestMirrors(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	untrusted := httptest.NewTLSServer(http.HandlerFunc(serveRelease))
	defer untrusted.Close()
	for mirror, want := range map[string]string{
		strings.Replace(closed.URL, "//", "//me:s3cret@", 1): "refused",
		untrusted.URL:                           "certificate",
		"http://me:s3cret@mirror.test/kops":     "the mirror must use https",
		"http://localhost.mirror.test/kops":     "the mirror must use https",
		"mirror.test/kops":                      "is not a URL",
		"me:s3cret@mirror.test/kops":            "is not a URL",
		"ftp://me:s3cret@mirror.test":           "is not a URL",
		"https://me:s3cret%@mirror.test":        "is not a URL",
		"https://me:1/s3cret@mirror.test/kops":  "percent-encode",
		"https://s3cret#more@mirror.test/kops":  "percent-encode",
		"https://me:s3cret@mirror.test/?s3cret": "cannot download https://mirror.test/v1.36.99/kops-linux-arm64.sha256: Bad Gateway",
	} {
		c, root := newCache(t, nil)
		c.Mirror = mirror
		_, err := c.Get(t.Context(), unpinnedVersion, nil)
		wantFailure(t, err, root, want)
	}
}

func TestAPinnedVersionMayComeOverPlainHTTPAfterARedirect(t *testing.T) {
	c, _ := newCache(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://mirror.test"+r.URL.Path, http.StatusFound)
	})
	wantBinary(t, c, pinnedVersion, true)
}

func TestTheDefaultMirrorIsReachedThroughTheProxy(t *testing.T) {
	c, root := newCache(t, nil)
	c.Mirror = ""
	_, err := c.Get(t.Context(), pinnedVersion, nil)
	wantFailure(t, err, root, "cannot download https://github.com/kubernetes/kops/releases/download/v1.36.2/kops-linux-arm64: ")
	if got := tunnel.Load(); got != "github.com:443" {
		t.Errorf("the proxy was asked for %v", got)
	}
}

func TestAVersionChoosesNeitherAPathNorAURL(t *testing.T) {
	c, root := newCache(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a request for %s", r.URL) })
	for _, version := range []string{
		"", "1.36", "v1.36.2", "1.36.2\n", " 1.36.2", "1.36.02", "../1.36.2", "1.36.2/../../x", `1.36.2\..\x`, "1.36.2-alpha.1/x",
		"1.36.2?x", "1.36.2#", "1.36.2%2f", "1.36.2+abc", "1.36.2\x00", "1.36.٢", "1.36." + strings.Repeat("1", 300),
	} {
		if path, present := c.Path(version); path != "" || present {
			t.Errorf("%q is at %s", version, path)
		}
		_, err := c.Get(t.Context(), version, nil)
		wantFailure(t, err, root, "not a released version")
	}
	if path, _ := c.Path("1.36.0-beta.1"); filepath.Dir(path) != c.Dir {
		t.Errorf("a beta is at %q", path)
	}
}

func TestASystemWithoutARelease(t *testing.T) {
	c, root := newCache(t, serveRelease)
	set(t, &thisSystem, "freebsd-amd64")
	_, err := c.Get(t.Context(), pinnedVersion, nil)
	wantFailure(t, err, root, "not released for freebsd-amd64")
}

func TestACacheThatIsAFile(t *testing.T) {
	c, root := newCache(t, serveRelease)
	os.WriteFile(filepath.Join(root, "muster"), nil, 0o600)
	_, err := c.Get(t.Context(), pinnedVersion, nil)
	if err := os.Remove(filepath.Join(root, "muster")); err != nil {
		t.Error(err)
	}
	wantFailure(t, err, root, "make it a writable directory")
}

func TestDownloadsAtOnceSucceedBesideFailingOnes(t *testing.T) {
	c, _ := newCache(t, serveRelease)
	failing := Cache{Dir: c.Dir, Mirror: "http://mirror.test/nothing"}
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { failing.Get(t.Context(), pinnedVersion, nil) })
		all.Go(func() { wantBinary(t, c, pinnedVersion, true) })
	}
	all.Wait()
	if files, _ := os.ReadDir(c.Dir); len(files) != 1 {
		t.Errorf("the cache has %v", files)
	}
}

func TestOnlyThePartialFileOfAKilledProcessIsRemoved(t *testing.T) {
	c, _ := newCache(t, serveRelease)
	os.MkdirAll(c.Dir, 0o700)
	ages := map[string]time.Duration{partialPrefix + "killed": time.Hour, partialPrefix + "running": 0, "kops-1.35.2": time.Hour}
	for name, age := range ages {
		os.WriteFile(filepath.Join(c.Dir, name), nil, 0o600)
		os.Chtimes(filepath.Join(c.Dir, name), time.Time{}, time.Now().Add(-age))
	}
	wantBinary(t, c, pinnedVersion, true)
	for name := range ages {
		if _, err := os.Stat(filepath.Join(c.Dir, name)); (err != nil) != strings.HasSuffix(name, "killed") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEveryKnownPatchThatRunsGossipIsPinnedWithItsSource(t *testing.T) {
	for _, r := range kops.Releases() {
		for patch := 0; r.Has(kops.Gossip) && patch <= kops.LatestPatch(r); patch++ {
			version := fmt.Sprintf("%s.%d", r, patch)
			for _, system := range systems {
				if sum, _ := pinnedChecksum(version, system); !checksumFile.MatchString(sum) {
					t.Errorf("%s for %s has the checksum %q", version, system, sum)
				}
			}
			if !strings.Contains(checksums, "/"+version+".yaml\n"+version+" ") {
				t.Errorf("%s has no source", version)
			}
		}
	}
}
