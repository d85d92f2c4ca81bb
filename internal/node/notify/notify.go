// Package notify wakes a goroutine without waiting for it.
package notify

import (
	"context"
	"sync"
)

// Send sends to a channel of capacity one unless it is full.
func Send(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// A Cond wakes those who wait until a condition holds. The zero value is ready. One mutex guards it and the condition.
type Cond struct{ met chan struct{} }

// Wait returns once holds is true, or with the error of ctx. The caller does not hold mu.
func (c *Cond) Wait(ctx context.Context, mu sync.Locker, holds func() bool) error {
	for {
		mu.Lock()
		if holds() {
			mu.Unlock()
			return nil
		}
		if c.met == nil {
			c.met = make(chan struct{})
		}
		met := c.met
		mu.Unlock()

		select {
		case <-met:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// WakeIf wakes the callers of Wait if holds is true. It calls holds only if there is one. The caller holds the mutex.
func (c *Cond) WakeIf(holds func() bool) {
	if c.met != nil && holds() {
		close(c.met)
		c.met = nil
	}
}
