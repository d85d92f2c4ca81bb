package awslogin

import (
	"sync/atomic"
	"time"
)

// A Watch follows a login during a run.
type Watch struct {
	login *Login
	ended func(err *Error, usableUntil time.Time)
	lapse atomic.Pointer[Error]
}

// Watch calls ended when a renewal is refused while the old credentials still work, once until a renewal succeeds again. It replaces
// the previous watch. The caller calls [Watch.Stop].
func (l *Login) Watch(ended func(err *Error, usableUntil time.Time)) *Watch {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.watch = &Watch{login: l, ended: ended}
	return l.watch
}

// Stop ends the watch. It returns the last refusal that has made a call fail meanwhile, or nil.
func (w *Watch) Stop() *Error {
	w.login.mu.Lock()
	defer w.login.mu.Unlock()

	w.login.watch = nil
	return w.lapse.Load()
}

// tell passes the current watch to a function, if there is one.
func (l *Login) tell(event func(*Watch)) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.watch != nil {
		event(l.watch)
	}
}

// ShareTerminal calls lend before each run of a credential_process, which may ask in the terminal, and takeBack after it. If the program
// fails, only [Login.Check] runs it again, since an operator is there to say when. A nil lend ends the sharing.
func (l *Login) ShareTerminal(lend func() (takeBack func())) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.lend = lend
}

// borrowTerminal returns the function that gives the terminal back, or nil if it is not shared.
func (l *Login) borrowTerminal() (giveBack func()) {
	l.mu.Lock()
	lend := l.lend
	l.mu.Unlock()

	if lend == nil {
		return nil
	}
	return lend()
}
