package mirror

import (
	"archive/tar"
	"compress/gzip"
	"debug/elf"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// An archive is a tar file, whose bytes depend on nothing but its content. Keys are paths in the archive.
type archive struct {
	copies map[string]string // to the path of a file on this machine
	texts  map[string]string // to the content
	links  map[string]string // to the target of a symbolic link
	dirs   []string          // writable by all
}

func (a archive) write(w io.Writer) error {
	t := tar.NewWriter(w)
	var errs []error
	add := func(h tar.Header, content func(io.Writer) error) {
		h.Name = strings.TrimPrefix(h.Name, "/")
		errs = append(errs, t.WriteHeader(&h), content(t))
	}
	for _, name := range a.dirs {
		add(tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: 0o1777}, copyText(""))
	}
	for _, name := range slices.Sorted(maps.Keys(a.copies)) {
		info, err := os.Stat(a.copies[name])
		if err != nil {
			return err
		}
		add(tar.Header{Name: name, Mode: 0o755, Size: info.Size()}, copyFile(a.copies[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(a.texts)) {
		add(tar.Header{Name: name, Mode: 0o755, Size: int64(len(a.texts[name]))}, copyText(a.texts[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(a.links)) {
		add(tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: a.links[name], Mode: 0o777}, copyText(""))
	}
	return errors.Join(append(errs, t.Close())...)
}

// gzipped wraps content in gzip's format without compressing it, which saves the nodes' CPU time.
func gzipped(write func(io.Writer) error) func(io.Writer) error {
	return func(w io.Writer) error {
		z, err := gzip.NewWriterLevel(w, gzip.NoCompression)
		if err != nil {
			return err
		}
		return errors.Join(write(z), z.Close())
	}
}

const libraryDir = "/usr/lib/x86_64-linux-gnu"

// addLibraries adds the dynamic loader, and the shared libraries that the archive's programs need. They are from a Debian, unless they are
// among some files.
func (a archive) addLibraries(rootFS string, preferred []string) {
	queue := slices.Collect(maps.Values(a.copies))
	for ; len(queue) > 0; queue = queue[1:] {
		binary, err := elf.Open(queue[0])
		if err != nil {
			continue // not a program
		}
		libraries, _ := binary.ImportedLibraries() // none if it is linked statically
		if binary.Section(".interp") != nil {
			a.copies["/lib64/ld-linux-x86-64.so.2"] = filepath.Join(rootFS, libraryDir, "ld-linux-x86-64.so.2")
		}
		_ = binary.Close()
		for _, library := range libraries {
			if name := filepath.Join(libraryDir, library); a.copies[name] == "" {
				a.copies[name] = filepath.Join(rootFS, name)
				if at := slices.IndexFunc(preferred, func(file string) bool { return filepath.Base(file) == library }); at >= 0 {
					a.copies[name] = preferred[at]
				}
				queue = append(queue, a.copies[name])
			}
		}
	}
}
