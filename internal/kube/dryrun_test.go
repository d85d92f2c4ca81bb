package kube_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
)

func TestNoPatchIsSentWithoutDryRun(t *testing.T) {
	var received []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		received = append(received, r.Method+" "+r.URL.RequestURI())
		if r.URL.Query().Get("dryRun") != "All" {
			t.Errorf("%s takes effect", r.URL)
		}
		if strings.HasSuffix(r.URL.Path, "/moved") {
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
			return
		}
		w.WriteHeader(http.StatusCreated)
		_, _ = w.Write([]byte("{}"))
	}))
	defer server.Close()

	client, err := typed.New(&rest.Config{Host: server.URL + "/proxy"})
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		dryRun kube.DryRun
		want   string
	}{
		{kube.DryRunOfApply("/a", "kops", nil), "/a?dryRun=All&fieldManager=kops&force=true"},
		{kube.DryRunOfJSONPatch("/a", "kops", nil), "/a?dryRun=All&fieldManager=kops"},
		{kube.DryRunOfJSONPatch("/a?b#c", "d&dryRun=", nil), "/a%3Fb%23c?dryRun=All&fieldManager=d%26dryRun%3D"},
		{kube.DryRunOfJSONPatch("/moved", "kops", nil), "/moved?dryRun=All&fieldManager=kops"},
	} {
		received = nil
		var answer any
		err := kube.Reader{Client: client}.Try(t.Context(), c.dryRun, 100, &answer)

		want := "PATCH /proxy" + c.want
		if len(received) != 1 || received[0] != want {
			t.Errorf("got %q, want %q", received, want)
		}
		fails := strings.HasPrefix(c.want, "/moved")
		if (err != nil) != fails {
			t.Errorf("%s: the error is %v", c.want, err)
		}
	}
}
