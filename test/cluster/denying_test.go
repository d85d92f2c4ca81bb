package cluster

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// denyingAWS is a proxy to AWS that denies some calls, as with narrower credentials, and counts all.
type denyingAWS struct {
	url string

	mu       sync.Mutex // guards the fields below
	requests int
	refused  []string
}

var (
	action = regexp.MustCompile(`(?:^|&)Action=([A-Za-z]+)`)
	reads  = regexp.MustCompile(`^(GET |HEAD |Describe|Get|List)`)
)

// asDryRun follows the name of a call that only tests a permission.
const asDryRun = " as a dry run"

// unauthorized is an error of EC2's, in the form that its SDK reads (aws-sdk-go-v2, aws/protocol/ec2query/error_utils.go).
const unauthorized = `<Response><Errors><Error><Code>UnauthorizedOperation</Code><Message>You are not authorized to perform this operation</Message></Error></Errors></Response>`

// startDenyingAWS starts one. A call is the name of an action, or else a method and a path.
func startDenyingAWS(t *testing.T, aws string, denies func(call string) bool) *denyingAWS {
	t.Helper()
	to, err := url.Parse(aws)
	if err != nil {
		t.Fatal(err)
	}
	d := &denyingAWS{}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to); r.Out.Host = r.In.Host }}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		call := r.Method + " " + r.URL.Path
		if m := action.FindSubmatch(body); m != nil {
			call = string(m[1])
		}
		if bytes.Contains(body, []byte("DryRun=true")) {
			call += asDryRun
		}
		if _, target, ok := strings.Cut(r.Header.Get("X-Amz-Target"), "."); ok { // the JSON protocol of EventBridge and SQS
			call = target
		}
		denied := denies(call)
		d.mu.Lock()
		d.requests++
		if denied {
			d.refused = append(d.refused, call)
		}
		d.mu.Unlock()
		if denied {
			http.Error(w, unauthorized, http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	d.url = server.URL
	return d
}

// environ returns the environment of a command that goes through it.
func (d *denyingAWS) environ() []string {
	return []string{"AWS_ENDPOINT_URL=" + d.url, "S3_ENDPOINT=" + d.url}
}
