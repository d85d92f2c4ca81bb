// Package download fetches released kops binaries into a cache directory.
//
// A binary gets its name in the cache only after its SHA-256 checksum is verified, so a file that is there is complete.
// The package asks nobody for consent and runs nothing: its caller does both.
package download

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// DefaultMirror is where kOps publishes its releases (v1.36.2:docs/getting_started/install.md).
const DefaultMirror = "https://github.com/kubernetes/kops/releases/download"

// ownBinary is the advice that applies to every failure.
const ownBinary = "pass your own binary with --kops or --kops-before"

// systems are those for which a release has a file kops-SYSTEM, and kops-SYSTEM.sha256. The one for Windows has no .exe
// (v1.36.2:hack/promote-to-github.sh).
var systems = []string{"darwin-amd64", "darwin-arm64", "linux-amd64", "linux-arm64", "windows-amd64"}

// releasedVersion matches the versions that kOps releases. A version may come from the state store, and becomes part of
// a path and of a URL.
var releasedVersion = regexp.MustCompile(`^1(\.(0|[1-9]\d{0,2})){2}(-(alpha|beta)\.[1-9]\d?)?$`)

// Tests change these.
var (
	thisSystem       = runtime.GOOS + "-" + runtime.GOARCH
	maxBinary  int64 = 1 << 30
)

// Cache is a directory of kops binaries, and the place to download them from.
type Cache struct {
	// Dir is created by the first download. Required.
	Dir string
	// Mirror is the URL below which are vVERSION/kops-linux-amd64 and the like. Default: [DefaultMirror].
	Mirror string
}

// Binary is a verified kops binary in the cache.
type Binary struct {
	Path string
	// Pinned reports that its checksum is compiled into Muster. Otherwise it is that of the mirror's .sha256 file.
	Pinned bool
}

// DefaultDir returns muster/kops in the user's cache directory.
func DefaultDir() (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("there is no cache directory for kOps: %w; set the variable, or %s", err, ownBinary)
	}
	return filepath.Join(dir, "muster", "kops"), nil
}

// Path returns where the binary of a version is or would be. The path is empty for anything that is not
// of the form of a released version.
func (c Cache) Path(version string) (path string, present bool) {
	dir, err := filepath.Abs(c.Dir)
	if err != nil || c.Dir == "" || !releasedVersion.MatchString(version) {
		return "", false
	}
	path = filepath.Join(dir, "kops-"+version)
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	info, err := os.Stat(path)
	return path, err == nil && info.Mode().IsRegular() && (runtime.GOOS == "windows" || info.Mode()&0o100 != 0)
}

// Get returns the binary of a version for this system. It downloads it unless the cache has it with the right checksum.
// progress, which may be nil, gets the bytes received and their total, which is -1 if unknown. After an error, which is
// one line that says what to do, the cache is as it was.
func (c Cache) Get(ctx context.Context, version string, progress func(done, total int64)) (Binary, error) {
	path, present := c.Path(version)
	switch {
	case !releasedVersion.MatchString(version):
		return Binary{}, fmt.Errorf("cannot download kOps %q: it is not a released version such as %s; %s",
			humanize.Short(version), kops.MigrationRelease.LatestVersion(), ownBinary)
	case path == "":
		return Binary{}, fmt.Errorf("cannot download kOps %s: there is no cache directory; %s", version, ownBinary)
	case !slices.Contains(systems, thisSystem):
		return Binary{}, fmt.Errorf("cannot download kOps %s: it is not released for %s; %s", version, thisSystem, ownBinary)
	}
	mirror, err := parseMirror(cmp.Or(c.Mirror, DefaultMirror))
	if err != nil {
		return Binary{}, err
	}
	file := "v" + version + "/kops-" + thisSystem
	sum, pinned := pinnedChecksum(version, thisSystem)
	if !pinned {
		from := mirror.JoinPath(file + ".sha256")
		if sum, err = fetchChecksum(ctx, from); err != nil {
			return Binary{}, c.explain(ctx, version, from, err)
		}
	}
	if !present || !hasChecksum(path, sum) {
		t := transfer{from: mirror.JoinPath(file), limit: maxBinary, pinned: pinned, progress: progress}
		if err := install(path, func(w io.Writer) error { return copyVerified(ctx, t, w, sum) }); err != nil {
			return Binary{}, c.explain(ctx, version, t.from, err)
		}
	}
	return Binary{Path: path, Pinned: pinned}, nil
}

// copyVerified copies a file to w, and fails unless it has the checksum want.
func copyVerified(ctx context.Context, t transfer, w io.Writer, want string) error {
	hash := sha256.New()
	if err := t.copyTo(ctx, io.MultiWriter(w, hash)); err != nil {
		return err
	}
	got := hex.EncodeToString(hash.Sum(nil))
	if got == want {
		return nil
	}
	source := "its .sha256 file has"
	if t.pinned {
		source = "the release has"
	}
	return fmt.Errorf("wrong SHA-256 checksum: the file has %.12s, but %s %.12s", got, source, want)
}

// explain returns the error of a failed download: what failed, where, and what to do.
func (c Cache) explain(ctx context.Context, version string, from *url.URL, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("the download of kOps %s was interrupted: %w", version, ctx.Err())
	}
	if disk, ok := errors.AsType[diskError](err); ok {
		return fmt.Errorf("cannot save kOps %s in %s: %w; %s, or %s", version, c.Dir, disk, disk.advice(), ownBinary)
	}
	public := url.URL{Scheme: from.Scheme, Host: from.Host, Path: from.Path} // the user and the query may be credentials
	return fmt.Errorf("cannot download %s: %s; try again, name another source with --kops-mirror, or %s",
		&public, humanize.Escape(humanize.Line(err.Error())), ownBinary)
}

// parseMirror parses a mirror's URL. Its errors do not quote it, since it may have credentials.
func parseMirror(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Scheme != "https" && u.Scheme != "http", u.Hostname() == "":
		return nil, errors.New("--kops-mirror is not a URL such as " + DefaultMirror)
	case strings.Contains(u.EscapedPath()+u.RawQuery+u.EscapedFragment(), "@"): // a password with /, ? or # was taken for the host
		return nil, errors.New("--kops-mirror has an @ after the host; percent-encode it, and any /, ? or # in the password")
	}
	return u, nil
}
