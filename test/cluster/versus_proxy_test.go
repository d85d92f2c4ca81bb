package cluster

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
)

// accessDenied is an error of the query protocol, in the form that the SDK reads (aws-sdk-go-v2, aws/protocol/xml/error_utils.go).
const accessDenied = `<ErrorResponse><Error><Code>AccessDenied</Code><Message>not authorized to perform: elasticloadbalancing:%s</Message></Error></ErrorResponse>`

// proxyAWS starts a proxy to AWS, and returns the environment of a command that goes through it. The proxy denies what the
// fault says. It also delays the response to a request that launches an instance until the instance has booted, so that on
// a busy machine no short timeout expires for a node that was merely late.
func (v *versus) proxyAWS() []string {
	to, err := url.Parse(v.aws)
	v.must(err)
	ms := v.machines
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the client is gone
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		request, _ := url.ParseQuery(string(body)) // a request to S3 has no action
		action := request.Get("Action")
		if ms.fault.denied != nil && ms.fault.denied(request) {
			http.Error(w, fmt.Sprintf(accessDenied, action), http.StatusForbidden)
			return
		}
		proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to); r.Out.Host = r.In.Host }}
		if action == "DetachInstances" || strings.HasPrefix(action, "TerminateInstance") {
			proxy.ModifyResponse = func(*http.Response) error { return ms.settle(r.Context()) }
		}
		proxy.ServeHTTP(w, r)
	}))
	v.Cleanup(server.Close)
	return []string{"AWS_ENDPOINT_URL=" + server.URL}
}
