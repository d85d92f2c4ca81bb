package compat

import (
	"bufio"
	"cmp"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

const webCluster = "atlas.k8s.local"

// The page of every released run has every line of muster status, and each of its commands can be copied as a whole.
func TestThePageOfEveryReleasedRunSaysWhatTheStatusSays(t *testing.T) {
	releases, err := filepath.Glob("testdata/*")
	if err != nil {
		t.Fatal(err)
	}

	stores := 0
	for _, release := range releases {
		runs := storedRuns(t, release)
		for _, moments := range runs {
			stores += len(moments)
		}
		if len(runs) == 0 {
			continue
		}

		t.Run(path.Base(release), func(t *testing.T) {
			t.Parallel()
			comparePagesWithStatus(t, path.Base(release), runs)
		})
	}

	if stores < 21 {
		t.Errorf("found %d state stores with a run; the test looks at the wrong thing", stores)
	}
}

// storedRuns returns the folders of a release's state stores, by run. Each store of a run goes over the one before it.
func storedRuns(t *testing.T, release string) map[string][]string {
	const journals = "/" + webCluster + "/*/runs/*/journal/*"

	runs, lastEntry := map[string][]string{}, map[string]string{}
	for _, depth := range []string{"store", "*/store", "*/*/store"} {
		for _, layout := range []string{journals, strings.Replace(journals, "/*", "/backups/*", 1)} {
			entries, err := filepath.Glob(path.Join(release, depth) + layout)
			if err != nil {
				t.Fatal(err)
			}

			for _, entry := range entries {
				dir, _, _ := strings.Cut(strings.TrimPrefix(entry, path.Clean(release)+"/"), "/"+webCluster)
				run, _, _ := strings.Cut(dir, "/")
				if lastEntry[dir] == "" {
					runs[run] = append(runs[run], dir)
				}
				lastEntry[dir] = max(lastEntry[dir], path.Base(entry))
			}
		}
	}

	for _, moments := range runs {
		slices.SortFunc(moments, func(a, b string) int { return cmp.Compare(lastEntry[a], lastEntry[b]) })
	}

	return runs
}

func comparePagesWithStatus(t *testing.T, release string, runs map[string][]string) {
	w := newWorkdir(t, release)
	if cache := os.DirFS(path.Join("testdata", release, "cache")); os.CopyFS(w.path("cache"), cache) != nil {
		w.must(os.RemoveAll(w.path("cache"))) // the first releases had none
	}

	cloud := httptest.NewServer(http.NotFoundHandler()) // during an outage, the status asks it
	defer cloud.Close()
	w.env = []string{
		"XDG_CACHE_HOME=" + w.path("cache"), "KOPS_STATE_STORE=", "KUBECONFIG=" + w.path("kubeconfig"), "HOME=" + w.dir,
		"AWS_ENDPOINT_URL=" + cloud.URL, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
	}

	var states []string
	for _, moments := range runs {
		for i := range moments {
			states = append(states, w.stackStores(moments[:i+1]))
		}
	}

	address := w.startWeb(states)
	for _, state := range states {
		status := w.statusInTerminal(state)
		query := "?" + url.Values{"cluster": {webCluster}, "state": {state}}.Encode()
		page := w.awaitPage(address+query, `<dl class="account commands">`)

		if missing := missingFromPage(status, page); len(missing) > 0 {
			w.Errorf("the page of %s lacks:\n%s\n\nThe status is:\n%s\n\nThe page is:\n%.4000s", state, strings.Join(missing, "\n"), status, textOf(page))
		}
		w.checkRowOfList(w.awaitPage(address, "<tbody>"), query, status)
	}

	list := w.awaitPage(address, "<tbody>")
	if _, rest, _ := strings.Cut(list, `class="needs-you" data-labels`); strings.Contains(rest, `class="urgent" data-labels`) {
		w.Error("an urgent cluster is listed after one that is not urgent")
	}
}

// stackStores copies released stores over each other, into a folder whose name needs quotes. It returns the URL.
func (w *workdir) stackStores(moments []string) string {
	dir := "it's " + strings.ReplaceAll(moments[len(moments)-1], "/", " ")

	// The first releases have only Muster's objects, and the page lists what kOps would.
	w.write(path.Join(dir, webCluster, "config"), "{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, metadata: {name: "+webCluster+"}, spec: {cloudProvider: aws}}")
	for _, moment := range moments {
		for _, file := range releasedFiles(w.T, w.release, moment) {
			data, err := os.ReadFile(path.Join("testdata", w.release, file))
			w.must(err)
			w.write(dir+strings.TrimPrefix(file, moment), string(data))
		}
	}

	return "file://" + w.path(dir)
}

// startWeb serves some state stores until the test ends, and returns the address.
func (w *workdir) startWeb(states []string) string {
	web := w.command(w.Context(), "muster web --no-cloud --no-probes --listen 127.0.0.1:0")
	for _, state := range states {
		web.Args = append(web.Args, "--state", state)
	}

	web.Stderr = w.Output()
	out, err := web.StdoutPipe()
	w.must(err)
	w.must(web.Start())
	w.Cleanup(func() { _ = web.Wait() }) // the test's context kills it

	address, err := bufio.NewReader(out).ReadString('\n')
	w.must(err)

	return strings.TrimSpace(address)
}

// statusInTerminal returns what muster status shows to a person, who also pastes the page's commands into a terminal.
func (w *workdir) statusInTerminal(state string) string {
	const columns = 4000 // so that no line is folded
	user, tty := ptytest.Open(w.T, columns)

	status := w.command(w.Context(), "muster status "+webCluster)
	status.Args = append(status.Args, "--state", state)
	var out strings.Builder
	status.Stdin, status.Stdout, status.Stderr = tty, tty, tty
	w.must(status.Start())
	tty.Close()

	_, _ = io.Copy(&out, user) // a terminal ends with an error
	w.must(status.Wait())

	return statusNoise.ReplaceAllString(out.String(), "")
}

// awaitPage fetches a page until it has a text.
func (w *workdir) awaitPage(address, text string) string {
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		answer, err := http.Get(address)
		w.must(err)
		body, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		w.must(err)

		_, page, _ := strings.Cut(string(body), "<main>")
		if strings.Contains(page, text) {
			return page
		}
		if time.Now().After(deadline) {
			w.Fatalf("%s never has %s:\n%.4000s", address, text, textOf(page))
		}
	}
}

// checkRowOfList fails unless a cluster's row has the urgency of its status.
func (w *workdir) checkRowOfList(list, query, status string) {
	_, row, _ := strings.Cut(list, `<tr role="row" id="`+html.EscapeString(query)+`"`)
	row, _, _ = strings.Cut(row, "</tr>")

	urgency := urgencyLine.FindString(status)
	isUrgent := strings.HasPrefix(urgency, "THIS IS URGENT")
	if row == "" || !strings.Contains(textOf(row), urgency) || strings.HasPrefix(row, ` class="urgent"`) != isUrgent {
		w.Errorf("the status says %q, but the list has: %s", urgency, row)
	}
}

var (
	// statusNoise matches what is written to the terminal beside the status: line ends, a spinner and warnings.
	statusNoise = regexp.MustCompile(`(?m)^(.*\r)?Warning: .*\n|\r$|^.*\r\b|\x1b\[[\d;?]*[A-Za-z]`)
	urgencyLine = regexp.MustCompile(`(?m)^(THIS IS URGENT|This is not urgent): .*$`)
	// age matches what may change between the status and the page.
	age             = regexp.MustCompile(`\b\d[\d,]* (d|days?|h|min|s)\b( \d+ (h|min|s)\b)?`)
	commandOfStatus = regexp.MustCompile(`(?:^  .{11}  |: )((?:muster|kubectl|kops|kops-[\d.]+|/\S+/kops\S*) [a-z-].*)$`)
	commandOfPage   = regexp.MustCompile(`<code class="command">(.*?)</code>`)
	inlineTag       = regexp.MustCompile(`</?(a|span|bdi)\b[^>]*>`)
	anyTag          = regexp.MustCompile(`<[^>]*>`)
	workloadHeading = regexp.MustCompile(`^WORKLOAD(?:, (as of .*UTC))?`)
	workloadRow     = regexp.MustCompile(`^(\S.*?)  +(\d+ of \d+.*)$`)
)

// missingFromPage returns the lines and the commands of a status that a page lacks.
func missingFromPage(status, page string) (missing []string) {
	var commands []string
	for _, match := range commandOfPage.FindAllStringSubmatch(page, -1) {
		commands = append(commands, html.UnescapeString(anyTag.ReplaceAllString(match[1], "")))
	}

	text, found := age.ReplaceAllString(textOf(page), "AGE"), 0
	for line := range strings.SplitSeq(status, "\n") {
		if match := commandOfStatus.FindStringSubmatch(line); match != nil && !strings.HasPrefix(line, "  Reason") {
			found++
			if !slices.Contains(commands, match[1]) {
				missing = append(missing, "the command "+match[1])
			}
		}

		// The page has no columns for the workloads.
		if heading := workloadHeading.FindStringSubmatch(line); heading != nil {
			line = heading[1]
		}
		line = workloadRow.ReplaceAllString(line, "$1 ready pods: $2")

		if !strings.Contains(text, age.ReplaceAllString(strings.Join(strings.Fields(line), " "), "AGE")) {
			missing = append(missing, line)
		}
	}

	if found == 0 {
		missing = append(missing, fmt.Sprintf("any command of the status; it has %q", commands))
	}

	return missing
}

// textOf returns the words of some HTML, with one space between them.
func textOf(markup string) string {
	text := anyTag.ReplaceAllString(inlineTag.ReplaceAllString(markup, ""), " ")

	return strings.Join(strings.Fields(html.UnescapeString(text)), " ")
}
