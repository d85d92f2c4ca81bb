package outage

import (
	"testing"
	"time"
)

// The times are the medians of a simulation of the kubelet's random sleeps, as in pkg/kubelet/pod_workers.go of Kubernetes v1.36.0.
func TestTheAPIServerStartsWhenTheKubeletWouldStartIt(t *testing.T) {
	api := container{maxBackOff: DefaultMaxBackOff}
	for _, want := range []time.Duration{0, 22, 56, 102, 173, 278, 460} {
		if (api.start - want*time.Second).Abs() > 3*time.Second {
			t.Errorf("a start at %v, want %d s", api.start, want)
		}
		api.restart(apiServerRun)
	}
}

func TestALimitOfTheBackOffBringsTheSchedulerBackSooner(t *testing.T) {
	long, short := Expected(DefaultMaxBackOff), Expected(ShortMaxBackOff)
	t.Logf("without the limit: %+v; with it: %+v", long, short)

	if long.Scheduling < long.LongestAPI+time.Minute || short.Scheduling > long.Scheduling-time.Minute {
		t.Error("want the scheduler over a minute after the API without the limit, and a minute sooner with it")
	}
}

func TestASuccessorIsReplacedBeforeItsWaitProlongsTheOutage(t *testing.T) {
	longest := Expected(DefaultMaxBackOff).LongestAPI

	terminated := MaxWait + time.Minute
	answers, _ := boot(terminated+slowRelease, DefaultMaxBackOff)
	if got := answers + healthChecks - terminated; got < longest+30*time.Second {
		t.Errorf("a wait of %v makes for an outage of %v, so a new successor would gain little over %v", terminated, got, longest)
	}
}

func TestAHealthySuccessorAnswersBeforeItIsDue(t *testing.T) {
	var launched time.Time // and its API server starts at once, so that the back-off is the longest
	for look := firstLook; look <= 15*time.Minute; look += volumeInterval {
		after, _ := boot(look, DefaultMaxBackOff)
		if late := launched.Add(after).Sub(Due(launched, launched.Add(look))); late > 0 {
			t.Errorf("with the volumes attached at %v, the API server answers %v after it is due", look, late)
		}
	}
}
