package cli_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
)

func TestWebAnswersOnlyAtTheAddressThatItHasPrinted(t *testing.T) {
	const spec = "{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, metadata: {name: bare.k8s.local}, spec: {cloudProvider: aws}}"
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"bare.k8s.local/config": {Data: []byte(spec)}}); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KOPS_STATE_STORE", "file://"+dir)
	ctx, interrupt := context.WithTimeout(t.Context(), 3*time.Minute)
	defer interrupt()
	muster := func(out io.Writer, line string) int {
		return cli.Run(ctx, console.Streams{Out: out, Err: t.Output()}, strings.Fields(line))
	}
	printed, out := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		defer out.Close()
		ended <- muster(out, "web --no-cloud --listen 127.0.0.1:0")
	}()
	url, _ := bufio.NewReader(printed).ReadString('\n')
	url = strings.TrimSpace(url)
	for page := []byte{}; !strings.Contains(string(page), ">bare.k8s.local</a>"); time.Sleep(50 * time.Millisecond) {
		answer, err := http.Get(url)
		if err != nil {
			t.Fatalf("%v; the last page:\n%s", err, page)
		}
		page, _ = io.ReadAll(answer.Body)
		answer.Body.Close()
	}

	answer, err := http.Get("http://" + strings.Split(url, "/")[2] + "/")
	if err != nil {
		t.Fatal(err)
	}
	page, _ := io.ReadAll(answer.Body)
	answer.Body.Close()
	if answer.StatusCode != http.StatusNotFound || strings.Contains(string(page), "bare") || strings.Contains(string(page), strings.Split(url, "/")[3]) {
		t.Errorf("without the secret: %s\n%s", answer.Status, page)
	}

	var refusal strings.Builder
	code := cli.Run(ctx, console.Streams{Out: io.Discard, Err: &refusal}, []string{"web", "--no-cloud", "--listen", strings.Split(url, "/")[2]})
	if code != cli.ExitUsage || !strings.Contains(refusal.String(), "is already in use") || !strings.Contains(refusal.String(), "--listen 127.0.0.1:0") {
		t.Errorf("on a port that is taken: exit %d, %s", code, &refusal)
	}
	interrupt()
	if code := <-ended; code != cli.ExitInterrupted {
		t.Errorf("exit %d", code)
	}
}
