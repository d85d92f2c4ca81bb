package offline

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"strings"
)

// DownloadHosts are where kOps downloads its channels from, and the hashes of what nodes install.
var DownloadHosts = []string{"artifacts.k8s.io", "dl.k8s.io", "raw.githubusercontent.com"}

// Downloads is a fake of [DownloadHosts]. It serves the given stable channel, and a made-up hash for any file.
func Downloads(channel []byte) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		file, isHash := strings.CutSuffix(r.URL.Path, ".sha256")
		switch {
		case isHash:
			sum := sha256.Sum256([]byte(file))
			_, _ = io.WriteString(w, hex.EncodeToString(sum[:]))
		case strings.HasSuffix(r.URL.Path, "/channels/stable"):
			_, _ = w.Write(channel)
		default:
			http.NotFound(w, r)
		}
	})
}
