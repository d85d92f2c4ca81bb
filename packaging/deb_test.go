//go:build binaries && full

package packaging_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// deb is the content of a Debian package: the modes of files by path, the texts of its pages, and those of its control
// part.
type deb struct {
	files   map[string]string
	pages   map[string]string
	control map[string]string
}

// packages returns what make test-binaries FULL=1 IN=packaging has built.
func packages(t *testing.T) dist {
	t.Helper()
	d := dist{dir: fixture.Path("bin/packages"), version: "1.2.3"}
	if _, err := os.Stat(d.deb("muster")); err != nil {
		fixture.Missing(t, "no packages of version %s; make test-binaries FULL=1 IN=packaging builds them", d.version)
	}
	return d
}

func TestChecksumsCoverEveryFile(t *testing.T) { packages(t).checkChecksums(t) }

func TestAReleasedMusterKnowsItsNodeBinaries(t *testing.T) {
	d := packages(t)
	d.checkInstall(t, d.unpackDebs(t))
}

// read takes a .deb apart: an ar archive of two tar files.
func read(t *testing.T, path string) deb {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	d := deb{files: make(map[string]string), pages: make(map[string]string), control: make(map[string]string)}
	rest, ok := bytes.CutPrefix(data, []byte("!<arch>\n"))
	if !ok {
		t.Fatalf("%s is no ar archive", path)
	}
	links := make(map[string]string)
	for len(rest) >= 60 {
		name := strings.TrimRight(string(rest[:16]), " /")
		size, err := strconv.Atoi(strings.TrimSpace(string(rest[48:58])))
		if err != nil || 60+size > len(rest) {
			t.Fatalf("%s: member %q: size %q", path, name, rest[48:58])
		}
		member := rest[60 : 60+size]
		rest = rest[min(len(rest), 60+size+size%2):]
		switch name {
		case "control.tar.gz":
			eachEntry(t, member, func(h *tar.Header, text string) { d.control[strings.TrimPrefix(h.Name, "./")] = text })
		case "data.tar.gz":
			eachEntry(t, member, func(h *tar.Header, text string) {
				path := strings.Trim(strings.TrimPrefix(h.Name, "."), "/")
				d.files[path] = fmt.Sprintf("%04o", h.Mode&0o7777)
				if h.Typeflag == tar.TypeSymlink { // whose mode means nothing
					d.files[path], links[path] = "link", filepath.Join(filepath.Dir(path), h.Linkname)
				}
				if filepath.Ext(path) == ".md" && h.Typeflag == tar.TypeReg {
					d.pages[path] = text
				}
			})
		}
	}
	for link, to := range links {
		if d.files[to] == "" {
			t.Errorf("%s leads to %s, which is not in the package", link, to)
		}
	}
	return d
}

func eachEntry(t *testing.T, data []byte, visit func(h *tar.Header, text string)) {
	t.Helper()
	zipped, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(zipped); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if h.Uname != "root" && h.Uid != 0 {
			t.Errorf("%s belongs to %s", h.Name, h.Uname)
		}
		text, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		visit(h, string(text))
	}
}

func TestDebianPackages(t *testing.T) {
	unit, doc := "usr/lib/systemd/system/", "usr/share/doc/"
	for name, tt := range map[string]struct {
		files     map[string]string
		conffiles string
	}{
		"muster": {files: map[string]string{
			"usr/bin/muster": "0755", "usr/share/man/man1/muster.1": "0644", "usr/share/man/man1/muster-edit.1": "0644",
			"usr/share/bash-completion/completions/muster":    "0644",
			"usr/share/zsh/vendor-completions/_muster":        "0644",
			"usr/share/fish/vendor_completions.d/muster.fish": "0644",
			doc + "muster/copyright":                          "0644",
			doc + "muster/examples/atlas.k8s.local.yaml":      "0644",
		}},
		"muster-agent": {files: map[string]string{
			"usr/bin/muster-agent": "0755", "usr/share/man/man8/muster-agent.8": "0644", unit + "muster-agent.service": "0644", "etc/muster": "0700",
			doc + "muster-agent/copyright": "0644", doc + "muster-agent/agent.md": "link", doc + "muster-agent/node.md": "link",
			doc + "muster-agent/examples/static.yaml": "link", doc + "muster-agent/examples/zoned.yaml": "link",
			doc + "muster-agent/examples/slice.yaml": "link", doc + "muster-agent/examples/enrolled.yaml": "link", doc + "muster-agent/grafana.json": "0644",
		}},
		"muster-peer": {files: map[string]string{
			"usr/bin/muster-peer": "0755", "usr/share/man/man8/muster-peer.8": "0644", "etc/muster": "0700",
			unit + "muster-peer.service": "0644", unit + "muster-protokube.service": "0644", "etc/default/muster-protokube": "0644",
			doc + "muster-peer/copyright": "0644", doc + "muster-peer/protokube.service.d/muster.conf": "0644",
		}, conffiles: "/etc/default/muster-protokube\n"},
	} {
		t.Run(name, func(t *testing.T) {
			d := read(t, packages(t).deb(name))
			got := make(map[string]string)
			for path, mode := range d.files {
				// Directories on the way are nobody's decision.
				if _, wanted := tt.files[path]; wanted || !slices.ContainsFunc(keys(d.files), func(p string) bool { return strings.HasPrefix(p, path+"/") }) {
					got[path] = mode
				}
			}
			delete(got, "")
			maps.DeleteFunc(got, func(path, mode string) bool { // the pages are too many to list
				return manual.MatchString(path) && mode == "0644" && tt.files[path] == ""
			})
			if diff := cmp.Diff(tt.files, got); diff != "" {
				t.Errorf("files (-want +got):\n%s", diff)
			}
			if got := strings.TrimSpace(d.control["conffiles"]); got != strings.TrimSpace(tt.conffiles) {
				t.Errorf("conffiles %q; want %q", got, tt.conffiles)
			}
			leadsSomewhere(t, d)
			if strings.Contains(d.control["control"], "Recommends: muster-peer, muster-agent\n") != (name == "muster") {
				t.Errorf("muster, and no other package, recommends what a rehearsal runs:\n%s", d.control["control"])
			}
			if !strings.Contains(d.control["control"], "Version: 1.2.3\n") || !strings.Contains(d.control["control"], "Architecture: "+runtime.GOARCH+"\n") {
				t.Errorf("control:\n%s", d.control["control"])
			}
		})
	}
}

var (
	manual   = regexp.MustCompile(`^usr/share/(doc/[a-z-]+/([A-Z]+\.md|docs/.*|examples/agent/.*)|man/man1/muster-.*\.1)$`)
	pageLink = regexp.MustCompile(`\]\(([^):#]+)[)#]`)
)

// leadsSomewhere sees that links of the manual in a package lead to what is there, too.
func leadsSomewhere(t *testing.T, d deb) {
	t.Helper()
	for path, text := range d.pages {
		if name := filepath.Base(path); name == "CONTRIBUTING.md" || name == "RELEASING.md" { // their readers have a clone
			continue
		}
		for _, m := range pageLink.FindAllStringSubmatch(text, -1) {
			if _, ok := d.files[filepath.Join(filepath.Dir(path), m[1])]; !ok {
				t.Errorf("%s leads to %s, which is not in the package", path, m[1])
			}
		}
	}
}

func keys(m map[string]string) (all []string) {
	for k := range m {
		all = append(all, k)
	}
	return all
}
