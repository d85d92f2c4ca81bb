package protokube

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// fabric is a mesh of fakes: a published record reaches all of them at once, unless they are partitioned.
type fabric struct {
	mu     sync.Mutex
	now    time.Time // the zero value is the present
	peers  []*fake
	silent bool // they are connected, and send nothing
}

// fake implements Mesh.
type fake struct {
	fabric  *fabric
	name    string
	addr    netip.Addr
	reseeds atomic.Int32
	apart   bool // hears nobody, and nobody hears it
	state   legacy.State
	ties    map[string]legacy.Tie
	writes  int
	changed chan struct{}
	synced  bool
	runErr  error
	refuses error // what Publish returns, if set
}

func (f *fabric) clock() time.Time {
	if f.now.IsZero() {
		return time.Now()
	}
	return f.now
}

func (f *fabric) join(name string) *fake { return f.joinAt(name, "10.9.9.9") }

func (f *fabric) joinAt(name, addr string) *fake {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := &fake{fabric: f, name: name, addr: netip.MustParseAddr(addr), ties: make(map[string]legacy.Tie), changed: make(chan struct{})}
	f.peers = append(f.peers, p)
	f.settle()
	return p
}

// settle exchanges the states of all connected fakes. The caller holds mu.
func (f *fabric) settle() {
	if f.silent {
		return
	}
	for again := true; again; {
		again = false
		for _, from := range f.peers {
			for _, to := range f.peers {
				if from == to || from.apart || to.apart {
					continue
				}
				merged, err := to.state.Merge(from.state.Append(nil))
				if err != nil {
					panic(err)
				}
				for _, k := range merged.Changed {
					delete(to.ties, k)
				}
				for _, t := range merged.Ties {
					to.ties[t.Local.Key] = t
				}
				if len(merged.Changed) > 0 {
					again = true
					to.wake()
				}
				to.synced = true
			}
		}
	}
}

// speak ends a silence.
func (f *fabric) speak() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent = false
	f.settle()
}

func (p *fake) wake() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// refuse makes Publish fail, or work again with nil.
func (p *fake) refuse(err error) {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	p.refuses = err
}

// part cuts a peer off, or lets it come back.
func (p *fake) part(apart bool) {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	p.apart = apart
	p.fabric.settle()
}

func (p *fake) Run(ctx context.Context) error {
	if p.runErr != nil {
		return p.runErr
	}
	<-ctx.Done()
	return nil
}

func (p *fake) Publish(key, value string) error {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	if p.refuses != nil {
		return p.refuses
	}
	now := p.fabric.clock()
	if current, ok := p.state.Get(key); ok && current.Ahead(now) >= 0 {
		return legacy.ErrAheadOfClock
	}
	changed, err := p.state.Put(key, value, now)
	if _, tied := p.ties[key]; tied && !changed {
		changed, err = p.state.Renew(key, now)
	}
	if changed {
		p.writes++
		delete(p.ties, key)
		p.wake()
		p.fabric.settle()
	}
	return err
}

func (p *fake) State() State {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	s := State{Entries: p.state.Entries()}
	for _, t := range p.ties {
		s.Ties = append(s.Ties, t)
	}
	return s
}

func (p *fake) Changed() <-chan struct{} {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	return p.changed
}

func (p *fake) Synced() bool {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	return p.synced
}

func (p *fake) Reaches(match func(netip.Addr) bool) bool {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	return !p.apart && slices.ContainsFunc(p.fabric.peers, func(o *fake) bool { return o != p && !o.apart && match(o.addr) })
}

func (p *fake) Reseed() { p.reseeds.Add(1) }

func (p *fake) View() View {
	p.fabric.mu.Lock()
	defer p.fabric.mu.Unlock()
	var names []string
	for _, o := range p.fabric.peers {
		if o != p && !p.apart && !o.apart {
			names = append(names, o.name)
		}
	}
	slices.Sort(names)
	return View{Members: names}
}
