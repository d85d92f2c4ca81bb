package browser

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/fleet/web"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const shownRows = `[...document.querySelectorAll('#clusters tbody tr')].filter(r => r.checkVisibility()).length`

func TestWebFollowsARunAndKeepsTheReadersPlace(t *testing.T) {
	e := newEstate(t, 10)
	s, stop := e.serve(start(t))
	s.visit(e.page(0), "ready to migrate")
	run := e.begin(0).steps(2)
	s.wantText("2 of 7 steps", "0 of 3 replaced")
	eval[any](s, `document.querySelector('summary').focus()`)
	s.do(chromedp.KeyEvent(kb.Enter))
	run.steps(1).replace("i-0b77")
	s.wantText("1 of 3 replaced", "replace i-0b77, begun at", "new old (gossip)", "Node i-0a13 ready", "420", "muster reconcile pause")
	s.until(`document.activeElement === document.querySelector('summary') && document.activeElement.parentNode.open`)

	s.do(chromedp.Click("#freeze"))
	run.stop("i-0b77")
	s.until(`(fetch(location).then(r => r.text()).then(t => window.served = t), !!window.served?.includes('>stopped<'))`)
	s.until(`document.title.includes('running')`)
	s.do(chromedp.Click("#freeze"))
	s.until(`document.querySelector('#news[role=status]').textContent.match(/^stopped step 4 .*: check of i-0b77/) !== null`)
	stop()
	s.wantText("no connection since")
}

func TestWebIsWorkedByKeyboardAndScreenReader(t *testing.T) {
	e := newEstate(t, 20)
	s, _ := e.serve(start(t))
	s.visit("", "of 20 clusters")
	roles := map[string]int{}
	s.do(func(ctx context.Context, _ *chromedp.Target) (none chromedp.Void, _ error) {
		tree, err := chromedp.Call(ctx, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
		if err != nil {
			return none, err
		}
		for _, n := range tree.Nodes {
			if !n.Ignored && n.Name != nil && len(n.Name.Value) > len(`""`) {
				roles[strings.Trim(string(n.Role.Value), `"`)]++
			}
		}
		return none, nil
	})
	for role, want := range map[string]int{"table": 1, "columnheader": 5, "rowheader": 20, "link": 23, "radio": 5, "searchbox": 1, "button": 1} {
		if roles[role] != want {
			t.Errorf("a screen reader finds %d of %s with a name; want %d", roles[role], role, want)
		}
	}

	s.do(chromedp.KeyEvent(strings.Repeat(kb.Tab, 5) + kb.ArrowRight)) // past the button and three blockers to the filters: stuck
	s.until(shownRows + ` === 4 && getComputedStyle(document.activeElement.parentNode).outlineStyle === 'solid'`)
	s.do(chromedp.KeyEvent(kb.ArrowLeft), func(ctx context.Context, _ *chromedp.Target) (none chromedp.Void, err error) {
		// KeyEvent would type the character even though the page has taken the key.
		_, err = chromedp.Call(ctx, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Key: "/", Text: "/"})
		return none, err
	}, chromedp.KeyEvent("team=ci"))
	s.until(shownRows + ` === 5`)
	s.do(chromedp.KeyEvent("x"))
	s.wantText("No cluster matches")
	s.do(chromedp.KeyEvent(kb.Backspace + kb.Tab + kb.Tab + kb.Tab))
	e.begin(4) // the row with the focus goes to the top
	s.wantText("step 1")
	s.until(shownRows + ` === 5 && document.activeElement === document.querySelector('#clusters a')`)
	s.do(chromedp.KeyEvent(kb.Enter))
	s.until(`document.querySelector('h1').textContent === 'ci-004.k8s.local'`)
}

// checkLayout checks that a page fits and can be read, wide and narrow, in light and in dark.
func (s sheet) checkLayout(name string) {
	s.t.Helper()
	for _, width := range []int64{1280, 390, 320} {
		for _, scheme := range []string{"light", "dark"} {
			s.setScreen(width, scheme, "screen")
			at := fmt.Sprintf("web-%s-%d-%s", name, width, scheme)
			s.picture(at)
			if got := eval[int64](s, `document.documentElement.scrollWidth`); got > width {
				s.t.Errorf("%s is %d wide: %q", at, got, eval[[]string](s, reaches))
			}
			if got := eval[[]string](s, lowContrast); len(got) > 0 {
				s.t.Errorf("%s is hard to read: %q", at, got)
			}
		}
	}
}

func TestWebFitsAndIsReadable(t *testing.T) {
	e := newEstate(t, 36)
	e.rows[0].Status = inventory.Unknown
	e.begin(0).steps(7)
	e.begin(1).steps(3).replace("i-0b77")
	e.begin(2).steps(5)
	e.begin(3).steps(3).replace("i-0c21").stop("i-0c21")
	e.begin(4).steps(1)
	e.waves(nil, 1, 4, 12)
	s, _ := e.serve(start(t))
	s.visit("", "2 need attention", "migrated", "step 2", "step 4", "1 of 3 done")
	s.checkLayout("fleet")
	for word, row := range map[string]int{"running": 1, "waiting for approval": 2, "stopped": 3} {
		s.visit(e.page(row), word)
		s.checkLayout(strings.ReplaceAll(word, " ", "-"))
	}
}

func TestWebShowsHostileNamesAsTextAndFetchesNothingElse(t *testing.T) {
	hostile := `"'><img src=x onerror=console.log(1)>&amp;%s#?` + strings.Repeat("W", 80)
	closing := `</title></script></td>` + hostile
	e := newEstate(t, 10)
	e.rows[0].Name, e.rows[0].KopsVersion, e.rows[0].Labels = hostile, closing, map[string]string{closing: closing}
	e.rows[0].Findings[0].Observed, e.rows[5].Blocker = closing, closing
	run := e.begin(0).steps(2)
	e.waves(&runstate.Request{By: closing}, 1)
	b := start(t)
	s, _ := e.serve(b)
	const clean = `document.images.length === 0 && document.scripts.length === 1`
	requests, complaints := s.recordTraffic(func() {
		s.visit("", hostile, "Paused by "+closing)
		run.replace(closing).stop(closing)
		s.wantText("check of " + closing)
		s.until(clean)
		s.checkLayout("hostile")
		s.visit(eval[string](s, `document.querySelector('#clusters a').search`), "replace "+closing)
		s.until(clean + fmt.Sprintf(` && document.querySelector('h1').textContent === %q`, hostile))
		s.checkLayout("hostile-cluster")
	})
	elsewhere := slices.DeleteFunc(slices.Clone(requests), func(url string) bool { return strings.HasPrefix(url, s.url) || url == "data:," })
	if len(requests) == 0 || len(elsewhere) > 0 || len(complaints) > 0 {
		t.Errorf("of %d requests %q went elsewhere; the browser says %q", len(requests), elsewhere, complaints)
	}

	file := open(t, b, web.Snapshot(e.rows, time.Now()))
	file.do(chromedp.Navigate(file.url))
	file.wantText(hostile, closing)
	eval[any](file, `document.querySelector('[value=stuck]').click()`)
	file.until(shownRows + ` === 2 && document.images.length + document.scripts.length + document.links.length === 0`)
}

// Scrolling is smooth if the page leaves the browser alone; BenchmarkWebScroll has the frames.
func TestWebOf500ClustersTouchesOnlyWhatChanged(t *testing.T) {
	e := newEstate(t, 500)
	e.rows[0].Status = inventory.Ready
	run := e.begin(0).steps(1)
	e.begin(1).steps(2)
	s, _ := e.serve(start(t))
	s.visit("", "step 2", "step 3")
	eval[any](s, `window.touched = 0; scrollTo(0, 12000);
		new MutationObserver(all => touched += all.length).observe(document.getElementById('clusters'), {subtree: true, childList: true, attributes: true, characterData: true});
		window.read = document.elementFromPoint(300, 400).closest('tr'); window.at = read.getBoundingClientRect().top`)
	run.steps(6) // from the top of the list to below what is read
	s.until(`document.querySelectorAll('tr.moving').length === 1`)
	s.until(shownRows + ` === 500 && Math.abs(read.getBoundingClientRect().top - at) < 2`)
	if got := eval[int](s, `touched`); got > 100 {
		t.Errorf("%d changes of the table for one cluster's", got)
	}
}

// BenchmarkWebScroll scrolls through 500 clusters, a row a frame, while one of them moves.
func BenchmarkWebScroll(b *testing.B) {
	e := newEstate(b, 500)
	run := e.begin(0)
	s, _ := e.serve(start(b))
	s.visit("", "step 1")
	var frames []float64
	for b.Loop() {
		eval[any](s, `window.times = []; requestAnimationFrame(function frame(now) { scrollTo(0, 39 * times.push(now)); if (times.length < 500) requestAnimationFrame(frame) })`)
		for i := range 5 {
			run.steps(min(1, len(run.ahead)))
			s.until(fmt.Sprint(`times.length >= `, 100*(i+1)))
		}
		frames = append(frames, eval[[]float64](s, `times.slice(1).map((t, i) => t - times[i])`)...)
	}
	slices.Sort(frames)
	b.ReportMetric(frames[len(frames)/2], "median-ms/frame")
	b.ReportMetric(frames[len(frames)*95/100], "p95-ms/frame")
}
