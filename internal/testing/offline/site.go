package offline

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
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

// OldHosts are what old releases of kOps contact in addition: other download sites, and AWS's own endpoints despite $AWS_ENDPOINT_URL.
var OldHosts = []string{
	"storage.googleapis.com", "github.com", "iam.amazonaws.com", "sts.amazonaws.com", "route53.amazonaws.com",
	"autoscaling.us-east-1.amazonaws.com", "ec2.us-east-1.amazonaws.com", "elasticloadbalancing.us-east-1.amazonaws.com",
	"events.us-east-1.amazonaws.com", "sqs.us-east-1.amazonaws.com", "ssm.us-east-1.amazonaws.com", "sts.us-east-1.amazonaws.com",
}

// OrAWS passes requests for AWS's endpoints to an emulator, and the others to site.
func OrAWS(emulator *url.URL, site http.Handler) http.Handler {
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(emulator) }}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Host, ".amazonaws.com") {
			proxy.ServeHTTP(w, r)
		} else {
			site.ServeHTTP(w, r)
		}
	})
}
