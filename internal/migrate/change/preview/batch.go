package preview

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// A Batch runs previews that do not depend on each other, all at once. A preview mostly waits for the cloud, and no plan needs more
// than five.
type Batch struct {
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	progress func(doing string)

	mu   sync.Mutex // guards left, and the calls of progress
	left []*Pending
}

// NewBatch returns a batch that tells progress what it is previewing, and how many previews are left. The caller calls [Batch.Close].
func NewBatch(ctx context.Context, progress func(doing string)) *Batch {
	ctx, cancel := context.WithCancel(ctx)
	return &Batch{ctx: ctx, cancel: cancel, progress: progress}
}

// Close stops the previews that still run, and returns when they have ended.
func (b *Batch) Close() {
	b.cancel()
	b.running.Wait()
}

// A Pending is a preview of a batch.
type Pending struct {
	batch   *Batch
	subject string
	kops    *kopsbin.Kops
	request Request

	ended  chan struct{}
	result Result
	err    error
}

// Start begins a preview. subject says what is previewed, such as "the migration". The request's MayLackDigest is ignored.
func (b *Batch) Start(subject string, kops *kopsbin.Kops, r Request) *Pending {
	r.MayLackDigest = kopsbin.AnyImage
	p := &Pending{batch: b, subject: subject, kops: kops, request: r, ended: make(chan struct{})}

	b.add(p)
	b.running.Go(func() {
		defer close(p.ended)
		p.run()
	})
	return p
}

// Wait returns what [Run] would, with mayLackDigest as that of the request.
//
// Previews that run at once may exceed a registry's rate limit together. So one that has failed to look up a digest is repeated only when
// the others have ended.
func (p *Pending) Wait(mayLackDigest func(image string) bool) (Result, error) {
	<-p.ended // the batch's context ends kOps

	needsDigest := func(image string) bool { return !mayLackDigest(image) }
	if p.err == nil && slices.ContainsFunc(p.result.Undigested, needsDigest) {
		p.batch.add(p)
		p.batch.running.Wait()

		p.request.MayLackDigest, p.request.undigested = mayLackDigest, p.result.Undigested
		p.run()
	}
	return p.result, p.err
}

func (p *Pending) run() {
	p.result, p.err = Run(p.batch.ctx, p.kops, p.request)
	p.batch.remove(p)
}

func (b *Batch) add(p *Pending) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.left = append(b.left, p)
	b.report()
}

func (b *Batch) remove(p *Pending) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.left = slices.DeleteFunc(b.left, func(other *Pending) bool { return other == p })
	b.report()
}

// report names the oldest preview that has not ended.
func (b *Batch) report() {
	switch {
	case b.ctx.Err() != nil:
	case len(b.left) == 0:
		b.progress("Comparing kOps's previews with the cluster")
	default:
		b.progress(fmt.Sprintf("kOps is previewing %s (%s left)", b.left[0].subject, humanize.Count(len(b.left), "preview")))
	}
}
