// Package image writes Muster's container images as OCI image layouts in tar archives. It needs no container engine and no base
// image: an image has static binaries, the license, the root certificates and an empty /tmp. The same input gives the same bytes.
package image

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"github.com/muster-dev/muster/internal/cli/release"
)

// An Image has the same binaries for each of its architectures.
type Image struct {
	// Name is the repository below [release.Registry], such as muster-agent.
	Name string
	// Version is the tag.
	Version string
	// Created is the time of the image and of each file in it.
	Created time.Time
	// License is the path of Muster's license.
	License string
	// Binaries maps names in the image's root directory to paths, one for each architecture. The one named muster is the entry point.
	Binaries map[string][]string
	// User is UID:GID. The default is root, which owns a node's hosts file.
	User string
	// Env has variables as NAME=VALUE.
	Env []string
}

// Reference returns the name under which the image is published, and imported from its archive.
func (i Image) Reference() string { return release.Registry + "/" + i.Name + ":" + i.Version }

// Write writes the archive. It returns the SHA-256 of the image index, which is the image's digest in a registry.
func (i Image) Write(w io.Writer) (sha256 string, err error) {
	byArch, err := i.binariesByArch()
	if err != nil {
		return "", err
	}
	license, err := os.ReadFile(i.License)
	if err != nil {
		return "", err
	}
	common := []file{
		{name: "LICENSE", mode: 0o644, data: license},
		{name: "etc/", mode: 0o755},
		{name: "etc/ssl/", mode: 0o755},
		{name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: rootCertificates()},
		{name: "tmp/", mode: 0o1777},
	}
	l := layout{}
	var manifests []descriptor
	for _, arch := range slices.Sorted(maps.Keys(byArch)) {
		manifest, err := l.addManifest(i, arch, slices.Concat(common, byArch[arch]))
		if err != nil {
			return "", err
		}
		manifests = append(manifests, manifest)
	}
	return l.write(w, i, manifests)
}

func (i Image) binariesByArch() (map[string][]file, error) {
	byArch := map[string][]file{}
	names := slices.Sorted(maps.Keys(i.Binaries))
	for _, name := range names {
		for _, path := range i.Binaries[name] {
			data, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			arch, err := archOf(data)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			byArch[arch] = append(byArch[arch], file{name: name, mode: 0o755, data: data})
		}
	}
	if len(byArch) == 0 {
		return nil, fmt.Errorf("image %s has no binaries", i.Name)
	}
	for arch, files := range byArch {
		if !slices.EqualFunc(files, names, func(f file, name string) bool { return f.name == name }) {
			return nil, fmt.Errorf("image %s needs one each of %v for %s; use binaries of the same architectures", i.Name, names, arch)
		}
	}
	return byArch, nil
}

// archOf returns the architecture of a binary that can run without a C library.
func archOf(binary []byte) (string, error) {
	f, err := elf.NewFile(bytes.NewReader(binary))
	if err != nil {
		return "", fmt.Errorf("not a Linux binary: %w", err)
	}
	if slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return "", errors.New("dynamically linked, and the image has no C library; build it with CGO_ENABLED=0")
	}
	arch, ok := map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[f.Machine]
	if !ok {
		return "", fmt.Errorf("built for %v; want amd64 or arm64", f.Machine)
	}
	return arch, nil
}

// rootCertificates returns Mozilla's root certificates as of the version in go.mod. Cloud APIs need them. Roots that Mozilla trusts only
// under a constraint are left out, since a PEM file cannot express one.
func rootCertificates() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}

// A file is an entry of a tar archive. The name of a directory ends with a slash.
type file struct {
	name string
	mode int64
	data []byte
}

func writeTar(w io.Writer, modified time.Time, files []file) error {
	archive := tar.NewWriter(w)
	for _, f := range files {
		if err := archive.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.data)), ModTime: modified}); err != nil {
			return err
		}
		if _, err := archive.Write(f.data); err != nil {
			return err
		}
	}
	return archive.Close()
}
