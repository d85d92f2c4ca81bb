package download

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed" // for checksums.txt
	"encoding/hex"
	"errors"
	"io"
	"net/url"
	"os"
	"regexp"
	"strings"
)

//go:embed checksums.txt
var checksums string

// maxChecksumFile is the most bytes that a .sha256 file may have.
const maxChecksumFile = 1 << 10

// checksumFile matches a .sha256 file. kOps's has only the checksum (v1.36.2:tools/sha256); a mirror's may add the name.
var checksumFile = regexp.MustCompile(`^([0-9a-fA-F]{64})(?:\s|$)`)

// pinnedChecksum returns the compiled-in checksum of a version for a system such as linux-amd64.
func pinnedChecksum(version, system string) (sum string, ok bool) {
	for line := range strings.Lines(checksums) {
		if sum, ok := strings.CutPrefix(line, version+" "+system+" "); ok {
			return strings.TrimSpace(sum), true
		}
	}
	return "", false
}

// fetchChecksum returns the checksum in the .sha256 file at a URL.
func fetchChecksum(ctx context.Context, from *url.URL) (string, error) {
	var text bytes.Buffer
	if err := (transfer{from: from, limit: maxChecksumFile}).copyTo(ctx, &text); err != nil {
		return "", err
	}
	m := checksumFile.FindStringSubmatch(text.String())
	if m == nil {
		return "", errors.New("the file has no SHA-256 checksum")
	}
	return strings.ToLower(m[1]), nil
}

// hasChecksum reports whether a file can be read and has a checksum.
func hasChecksum(path, sum string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return err == nil && hex.EncodeToString(hash.Sum(nil)) == sum
}
