package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/x509"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// fakeBinary writes the headers of a Linux binary with one segment, and returns their path.
func fakeBinary(t *testing.T, machine elf.Machine, segment elf.ProgType) string {
	t.Helper()
	headers := struct {
		elf.Header64
		Segment elf.Prog64
	}{elf.Header64{Machine: uint16(machine), Version: 1, Phoff: 64, Phentsize: 56, Phnum: 1}, elf.Prog64{Type: uint32(segment)}}
	copy(headers.Ident[:], elf.ELFMAG+"\x02\x01\x01") // 64 bits, little-endian, version 1
	data, err := binary.Append(nil, binary.LittleEndian, headers)
	path := filepath.Join(t.TempDir(), "binary")
	if err := errors.Join(err, os.WriteFile(path, data, 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func imageOf(binaries map[string][]string) Image {
	return Image{Name: "muster", Version: "v1.2.3", Created: time.Unix(1e9, 0), License: fixture.Path("LICENSE"), Binaries: binaries}
}

func untar(t *testing.T, archive []byte) map[string]file {
	t.Helper()
	files := make(map[string]file)
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		data, readErr := io.ReadAll(r)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		files[h.Name] = file{name: h.Name, mode: h.Mode, data: data}
	}
}

func TestAnImageHasEachArchitectureAndIsReproducible(t *testing.T) {
	amd64, arm64 := fakeBinary(t, elf.EM_X86_64, elf.PT_LOAD), fakeBinary(t, elf.EM_AARCH64, elf.PT_LOAD)
	var first, second bytes.Buffer
	digest, err := imageOf(map[string][]string{"muster": {amd64, arm64}}).Write(&first)
	_, secondErr := imageOf(map[string][]string{"muster": {arm64, amd64}}).Write(&second)
	if err := errors.Join(err, secondErr); err != nil || !bytes.Equal(first.Bytes(), second.Bytes()) {
		t.Fatalf("the archives differ, or: %v", err)
	}

	archive := untar(t, first.Bytes())
	blob := func(d descriptor) []byte {
		data := archive["blobs/"+strings.Replace(d.Digest, ":", "/", 1)].data
		if got := fmt.Sprintf("sha256:%x", sha256.Sum256(data)); got != d.Digest || len(data) != d.Size {
			t.Fatalf("the blob of %+v has digest %s and size %d", d, got, len(data))
		}
		return data
	}
	decode := func(data []byte) (document struct{ Manifests, Layers []descriptor }) {
		if err := json.Unmarshal(data, &document); err != nil {
			t.Fatal(err)
		}
		return document
	}
	index := decode(archive["index.json"].data).Manifests[0]
	manifests := decode(blob(index)).Manifests
	if index.Digest != "sha256:"+digest || len(manifests) != 2 {
		t.Fatalf("the index is %s, with %d manifests; want %s, with 2", index.Digest, len(manifests), digest)
	}
	for _, m := range manifests {
		compressed, err := gzip.NewReader(bytes.NewReader(blob(decode(blob(m)).Layers[0])))
		if err != nil {
			t.Fatal(err)
		}
		layer, err := io.ReadAll(compressed)
		if err != nil {
			t.Fatal(err)
		}
		files := untar(t, layer)
		if arch, err := archOf(files["muster"].data); arch != m.Platform["architecture"] || files["muster"].mode != 0o755 {
			t.Errorf("%v: /muster is for %s (%v), with mode %o", m.Platform, arch, err, files["muster"].mode)
		}
		if !x509.NewCertPool().AppendCertsFromPEM(files["etc/ssl/certs/ca-certificates.crt"].data) || files["tmp/"].mode != 0o1777 {
			t.Errorf("%v: no root certificates, or no /tmp for everybody", m.Platform)
		}
	}
}

func TestBinariesThatWouldNotRunAreRefused(t *testing.T) {
	amd64 := fakeBinary(t, elf.EM_X86_64, elf.PT_LOAD)
	for want, binaries := range map[string]map[string][]string{
		"has no binaries":     {"muster": nil},
		"not a Linux binary":  {"muster": {fixture.Path("LICENSE")}},
		"dynamically linked":  {"muster": {fakeBinary(t, elf.EM_X86_64, elf.PT_INTERP)}},
		"want amd64 or arm64": {"muster": {fakeBinary(t, elf.EM_RISCV, elf.PT_LOAD)}},
		"same architectures":  {"muster": {amd64}, "kops": {fakeBinary(t, elf.EM_AARCH64, elf.PT_LOAD)}},
	} {
		if _, err := imageOf(binaries).Write(io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
