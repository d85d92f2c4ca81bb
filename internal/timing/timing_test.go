package timing

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause, began := errors.New("the lock is lost"), time.Now()
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, cause)
		defer cancel()

		if err := Sleep(ctx, time.Second); err != nil || time.Since(began) != time.Second {
			t.Errorf("a short sleep returns %v after %s", err, time.Since(began))
		}
		if err := Sleep(ctx, time.Hour); err != cause || time.Since(began) != time.Minute {
			t.Errorf("a long sleep returns %v after %s", err, time.Since(began))
		}
	})
}

func TestTicksKeepTheirPaceUntilTheContextEnds(t *testing.T) {
	for _, c := range []struct {
		ticks func(context.Context, time.Duration) iter.Seq[time.Time]
		want  []float64 // seconds
	}{
		{Ticks, []float64{10, 20}},
		{NowAndTicks, []float64{0, 10, 20}},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
			defer cancel()

			var got []float64
			for range c.ticks(ctx, 10*time.Second) {
				got = append(got, time.Since(began).Seconds())
				time.Sleep(time.Second)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got ticks at %v, want %v", got, c.want)
			}

			for range c.ticks(t.Context(), time.Second) {
				break // which would panic if another tick were yielded
			}
		})
	}
}
