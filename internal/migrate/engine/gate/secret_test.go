package gate

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestASecretIsRedactedEvenWhereTheOutputIsCut(t *testing.T) {
	var out tailBuffer
	_, _ = out.Write([]byte("password=" + strings.Repeat("sesame", maxOutput)))
	if got, want := appendRedactedOutput("exit code 1", out.last), "exit code 1: password=(secret)"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestAnErrorLeavesOutTheParametersOfAPrometheusURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	g, err := Prometheus("up=" + server.URL + "?k=sesame|up|> 0")
	if err != nil {
		t.Fatal(err)
	}
	if _, reason := g.Check(t.Context()); strings.Contains(reason, "sesame") || !strings.Contains(reason, server.URL) {
		t.Errorf("reason %q; want the URL without its parameters", reason)
	}
}
