package previews

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// Replay is [Recording.Ask] with the recorded output of kOps. Each recorded call answers once. Any other call is an error, unless Muster
// stops it within a minute, as it does with the previews that it no longer needs.
func (r *Recording) Replay(ctx context.Context) (verdict.Verdict, error) {
	p := &player{recording: r, left: slices.Clone(r.Calls)}
	v, err := r.Ask(ctx, p.binary(r.Kops), p.binary(r.OldKops))
	return v, errors.Join(err, p.unrecorded)
}

// A player answers for kOps from a recording.
type player struct {
	recording *Recording

	mu         sync.Mutex // guards the fields below
	left       []Call
	unrecorded error
}

func (p *player) binary(version string) *kopsbin.Kops {
	r := p.recording
	start := func(ctx context.Context, args []string, out io.Writer) error {
		call, isRecorded := p.take(r.newCall(version, args))
		if !isRecorded {
			return p.failUnlessStopped(ctx, call)
		}

		output := strings.Join(lists.Map(call.Output, func(i int) string { return r.Paragraphs[i] }), "")
		if _, err := io.WriteString(out, output); err != nil || call.Failure == "" {
			return err
		}
		return errors.New(call.Failure)
	}
	return &kopsbin.Kops{Path: "kops", Version: version, State: r.State, Start: start}
}

// take returns the first unused answer to a call, or else that call.
func (p *player) take(asked Call) (_ Call, isRecorded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	at := slices.IndexFunc(p.left, asked.asksTheSameAs)
	if at < 0 {
		return asked, false
	}

	call := p.left[at]
	p.left = slices.Delete(p.left, at, at+1)
	return call, true
}

func (p *player) failUnlessStopped(ctx context.Context, call Call) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Minute):
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.unrecorded = errors.Join(p.unrecorded, fmt.Errorf("the recording has no such call, or no further one: %+v", call))
	return p.unrecorded
}
