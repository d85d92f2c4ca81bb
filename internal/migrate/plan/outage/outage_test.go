package outage

import (
	"testing"
	"time"
)

func TestNoOtherMomentMakesForAShorterOutage(t *testing.T) {
	least, _ := Expected()
	for at := time.Duration(0); at <= 5*time.Minute; at += time.Second {
		if outage := apiReturns(at+release) - at; outage < least {
			t.Fatalf("a termination at %v makes for an outage of %v, and the chosen one at %v for %v", at, outage, Moment, least)
		}
	}
}

func TestAHealthySuccessorAnswersBeforeItIsDue(t *testing.T) {
	var launched time.Time // and its API server starts at once, so that the back-off is the longest
	for free := time.Duration(0); free <= 15*time.Minute; free += volumeInterval {
		if answers, due := launched.Add(apiReturns(free)), Due(launched, launched.Add(firstLook+free)); answers.After(due) {
			t.Errorf("with the volumes free at %v, the API server answers %v after it is due", free, answers.Sub(due))
		}
	}
}
