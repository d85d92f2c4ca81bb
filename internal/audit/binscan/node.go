// Package binscan reads the build information of a machine's Go binaries and reports which contain unmaintained
// modules. It works on a running node, a mounted image or a single file.
//
// It is not a vulnerability scanner, and it sees only modules, not code vendored under the binary's own module path,
// such as kOps's fork of memberlist. It writes nothing, follows no symbolic links, and never leaves the given
// directory.
package binscan

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Report is the result of [Scan].
type Report struct {
	// Scanned is the number of executable files read, Go binaries or not.
	Scanned int `json:"looked"`
	// Binaries are the Go binaries, sorted by path.
	Binaries []Binary `json:"programs"`
	// Unreadable lists the files and directories that could not be read, one line each.
	Unreadable []string `json:"unread"`
}

// Binary is the build information of a Go binary.
type Binary struct {
	Path         string               `json:"path"` // relative to the scanned directory
	Package      string               `json:"package"`
	Module       Module               `json:"module"`
	Go           string               `json:"go"`
	Modules      []Module             `json:"modules"` // its dependencies
	Running      bool                 `json:"running"` // a process runs it
	Unmaintained []UnmaintainedModule `json:"unmaintained"`
}

// Module is a module at a version.
type Module struct {
	Path    string `json:"path"`
	Version string `json:"version"`
}

// UnmaintainedModule is an unmaintained module, or a version without security fixes of later ones.
type UnmaintainedModule struct {
	Module
	LastRelease string `json:"lastRelease"` // year and month
	Why         string `json:"why"`
}

// unmaintained are the modules of kOps's gossip. Prefixes of versions restrict an entry
// to those versions.
var unmaintained = []struct {
	path     string
	versions []string
	last     string
	why      string
}{
	{"github.com/weaveworks/mesh", nil, "2019-11", "unmaintained; its traffic grows with the square of the number of nodes, and peers have no identity"},
	{"github.com/jacksontj/memberlistmesh", nil, "2019-09", "never encrypts, and accepts records from anyone"},
	{"github.com/hashicorp/memberlist", []string{"v0.1.", "v0.2.", "v0.3.", "v0.4.", "v0.5."}, "2026-09",
		"maintained, but this version lacks the limits on message sizes of July 2026"},
}

func findUnmaintainedModules(modules []Module) (dead []UnmaintainedModule) {
	for _, m := range modules {
		for _, u := range unmaintained {
			old := len(u.versions) == 0 || slices.ContainsFunc(u.versions, func(p string) bool { return strings.HasPrefix(m.Version, p) })
			if m.Path == u.path && old {
				dead = append(dead, UnmaintainedModule{Module: m, LastRelease: u.last, Why: u.why})
			}
		}
	}
	return dead
}

// ErrNotGo means that a file is not a Go binary, or has no build information.
var ErrNotGo = errors.New("not a Go binary with build information")

// ReadFile reads one Go binary. The error wraps [ErrNotGo] if the file is none.
func ReadFile(path string) (Binary, error) {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return Binary{}, err
		}
		return Binary{}, fmt.Errorf("%s: %w", path, ErrNotGo)
	}
	return newBinary(path, info), nil
}

func newBinary(path string, info *buildinfo.BuildInfo) Binary {
	p := Binary{Path: path, Package: info.Path, Module: Module{info.Main.Path, info.Main.Version}, Go: info.GoVersion, Modules: []Module{}}
	for _, d := range info.Deps {
		m := Module{d.Path, d.Version}
		// A local replacement is most often the same code, patched.
		if d.Replace != nil && !strings.HasPrefix(d.Replace.Path, ".") && !filepath.IsAbs(d.Replace.Path) {
			m = Module{d.Replace.Path, d.Replace.Version}
		}
		p.Modules = append(p.Modules, m)
	}
	// The main module itself may be unmaintained.
	p.Unmaintained = findUnmaintainedModules(append([]Module{p.Module}, p.Modules...))
	return p
}

// kernelDirs are directories of the kernel, below any root.
var kernelDirs = []string{"proc", "sys", "dev"}

// Scan reads all executable files below a directory. seen, if not nil, is called with
// the path of each file before it is read. It fails only if the directory itself cannot
// be opened, or when ctx ends.
func Scan(ctx context.Context, root string, seen func(path string)) (Report, error) {
	dir, err := os.OpenRoot(root)
	if err != nil {
		return Report{}, fmt.Errorf("scan %s: %w", root, err)
	}
	defer func() { _ = dir.Close() }() // read only
	r := Report{Binaries: []Binary{}, Unreadable: []string{}}
	running := runningBinaries(root)
	err = fs.WalkDir(dir.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			r.Unreadable = append(r.Unreadable, fmt.Sprintf("%s: %v", path, err))
			return nil
		case d.IsDir() && slices.Contains(kernelDirs, path):
			return fs.SkipDir
		case !d.Type().IsRegular():
			return nil
		}
		info, err := d.Info()
		if err != nil || info.Mode()&0o111 == 0 {
			return nil
		}
		if seen != nil {
			seen(path)
		}
		r.scanFile(dir, path, running)
		return nil
	})
	if err != nil {
		return r, fmt.Errorf("scan %s: %w", root, err)
	}
	slices.SortStableFunc(r.Binaries, func(a, b Binary) int { return strings.Compare(a.Path, b.Path) })
	return r, nil
}

// scanFile adds one file. It is opened through the root, which keeps out links that lead
// out of it.
func (r *Report) scanFile(dir *os.Root, path string, running map[string]bool) {
	f, err := dir.Open(path)
	if err != nil {
		r.Unreadable = append(r.Unreadable, err.Error())
		return
	}
	defer f.Close()
	r.Scanned++
	info, err := buildinfo.Read(f)
	if err != nil {
		return // a script, or not written in Go
	}
	p := newBinary(path, info)
	p.Running = running[path]
	r.Binaries = append(r.Binaries, p)
}

// runningBinaries returns the paths of running binaries, relative to root. The result is empty unless root is this
// machine's.
func runningBinaries(root string) map[string]bool {
	running := map[string]bool{}
	if abs, err := filepath.Abs(root); err != nil || abs != "/" {
		return running
	}
	links, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, l := range links {
		if exe, err := os.Readlink(l); err == nil { // not allowed for processes of other users
			running[strings.TrimPrefix(strings.TrimSuffix(exe, " (deleted)"), "/")] = true
		}
	}
	return running
}
