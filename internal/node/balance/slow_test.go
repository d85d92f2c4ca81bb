package balance_test

import (
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
)

// A request that the server left unanswered while it answered others does not show when it fell silent.
func TestSlowAnswersDoNotChangeWhenAServerIsDropped(t *testing.T) {
	// injectFault injects a failure while three clients, which usually get immediate answers, have waited for a second.
	injectFault := func(t *testing.T, p *scenario, begin func(*machine), found time.Duration) (slow []*user) {
		for range 3 {
			conn := p.join(t)
			conn.Write([]byte{0})
			conn.Read(make([]byte, 1))
			u := &user{pause: 10 * time.Second, tenths: 30}
			slow = append(slow, u)
			go u.run(conn)
		}
		time.Sleep(time.Second)
		p.victim.set(begin)
		time.Sleep(found)
		p.update(t, endpoint.Down)
		time.Sleep(5 * time.Second)
		return slow
	}
	t.Run("a machine that is gone is left after two seconds", func(t *testing.T) {
		withParty(t, func(t *testing.T, p *scenario) {
			gone := time.Now().Add(time.Second)
			injectFault(t, p, func(m *machine) { m.away = true }, 900*time.Millisecond)
			if ended, _ := p.talks.fate(); ended.IsZero() || ended.Sub(gone) > 2200*time.Millisecond {
				t.Errorf("left after %s", ended.Sub(gone))
			}
		})
	})
	t.Run("a program that stops for three seconds answers", func(t *testing.T) {
		withParty(t, func(t *testing.T, p *scenario) {
			time.Sleep(200 * time.Millisecond) // so that its last word is 0.3 s before the stop
			time.AfterFunc(4*time.Second, func() { p.victim.set(func(m *machine) { m.stopped = false }) })
			for _, u := range injectFault(t, p, func(m *machine) { m.stopped = true }, 1500*time.Millisecond) {
				if ended, cut := u.fate(); cut {
					t.Errorf("cut off at %s", ended.Format("05.000"))
				}
			}
		})
	})
}
