package status

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

// Readers of JSON go through a list that is empty, and fail on null.
func TestTheStatusHasNoListThatIsNull(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	report := func() Report { return Report{Services: []ServiceView{{Name: "api"}}, Mesh: &MeshView{}} }
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- ServeStatus(ctx, ln, report, NewRegistry(report)) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	resp, err := http.Get("http://" + ln.Addr().String() + "/status")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || !json.Valid(body) {
		t.Fatalf("%v: %s", err, body)
	}
	for _, list := range []string{`"problems": []`, `"serving": []`, `"known": []`, `"members": []`} {
		if !strings.Contains(string(body), list) {
			t.Errorf("no %s in\n%s", list, body)
		}
	}
}
