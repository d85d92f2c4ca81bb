package kopsmemberlist

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/wire"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/testing/porttest"
	"github.com/muster-dev/muster/internal/testing/realpeer"
)

// An original writer tells few members of a change, and no original member passes it on.
func TestWhatOneMemberHearsAllHaveInASecond(t *testing.T) {
	for _, size := range []string{"small", "large"} {
		t.Run(size, func(t *testing.T) {
			inLab(t, func(t *testing.T, lab *lab) {
				peers := lab.startN(25)
				if size == "large" {
					peers[0].fill(t)
				}
				time.Sleep(time.Minute)
				state := legacy.Append(nil, append(peers[0].State(), legacy.Entry{Key: apiKey, Value: "10.0.0.9", Version: uint64(time.Now().Unix())})...)
				delegate{peers[7].Node}.NotifyMsg(wire.AppendPart(nil, wire.Part{Key: legacy.Channel, Data: state}))
				took := lab.until(5*time.Second, "all hold it", func() bool {
					return all(peers, func(p *peer) bool { return p.has(apiKey, "10.0.0.9") })
				})
				t.Logf("all had it after %v", took)

				messages := func() (sum uint64) {
					for _, p := range peers {
						sum += p.Stats().Messages
					}
					return sum
				}
				time.Sleep(10 * time.Second)
				settled := messages()
				time.Sleep(2 * pushPullInterval)
				if more := messages() - settled; more > 0 {
					t.Errorf("%d messages at rest", more)
				}
			})
		})
	}
}

func TestRelaysReachAllAndEachOriginalOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		kinds := rapid.SliceOfN(rapid.SampledFrom([]string{"", relaySuffix}), 1, 60).Draw(t, "kinds")
		first := rapid.IntRange(0, len(kinds)-1).Draw(t, "first to hear")
		kinds[first] = relaySuffix
		ring := make([]member, len(kinds))
		for i, kind := range kinds {
			ring[i].node.Name = fmt.Sprintf("%02d%s", i, kind)
		}
		notified := make(map[string]bool)
		var tell func(string)
		tell = func(name string) {
			again, ours := notified[name], strings.HasSuffix(name, relaySuffix)
			notified[name] = true
			switch {
			case again && !ours:
				t.Fatalf("%s is told twice", name)
			case ours && !again:
				for _, m := range relayTargets(name, slices.DeleteFunc(slices.Clone(ring), func(m member) bool { return m.node.Name == name })) {
					tell(m.node.Name)
				}
			}
		}
		if tell(ring[first].node.Name); len(notified) != len(ring) {
			t.Fatalf("%d of %d are told", len(notified), len(ring))
		}
	})
}

func TestAnOriginalWritersChangeReachesAllOfOurs(t *testing.T) {
	first, at := loopback(t)
	ours := []*peer{first}
	for range 9 {
		p, _ := loopback(t, at)
		ours = append(ours, p)
	}
	writer := realpeer.StartMember(t, "dns-controller", porttest.Loopback(t), at)
	for deadline := time.Now().Add(30 * time.Second); writer.Members() < 11 && time.Now().Before(deadline); {
		time.Sleep(50 * time.Millisecond)
	}
	start := time.Now()
	writer.Put(apiKey, "10.0.0.7")
	awaitValue(t, ours, "10.0.0.7")
	// Without passing on it takes until the next exchange of states, half a minute.
	if took := time.Since(start); took > 10*time.Second {
		t.Errorf("it took %v", took)
	}
}
