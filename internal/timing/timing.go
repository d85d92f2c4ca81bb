// Package timing waits and repeats for as long as a context lasts.
package timing

import (
	"context"
	"iter"
	"time"
)

// Sleep waits for d. If ctx ends first, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// Ticks yields the ticks of a [time.Ticker] until ctx ends. The first comes after one interval.
func Ticks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		yieldTicks(ctx, interval, false, yield)
	}
}

// NowAndTicks is [Ticks] with one more tick at once, even if ctx has ended.
func NowAndTicks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		yieldTicks(ctx, interval, true, yield)
	}
}

func yieldTicks(ctx context.Context, interval time.Duration, atOnce bool, yield func(time.Time) bool) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	for goesOn := !atOnce || yield(time.Now()); goesOn; {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			goesOn = yield(now)
		}
	}
}
