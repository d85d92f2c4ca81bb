package subprocess

import "context"

type killKey struct{}

// WithKill returns a context whose commands are killed, without any grace, as soon as kill is closed. That includes a command that
// has been interrupted, and has yet to exit.
func WithKill(ctx context.Context, kill <-chan struct{}) context.Context {
	return context.WithValue(ctx, killKey{}, kill)
}

// killSignal returns the channel of [WithKill], or nil.
func killSignal(ctx context.Context) <-chan struct{} {
	kill, _ := ctx.Value(killKey{}).(<-chan struct{})
	return kill
}
