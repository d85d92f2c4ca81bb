package step

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestAShortLossOfTheAPIDoesNotCountAsDown(t *testing.T) {
	for _, tt := range []struct {
		away          time.Duration
		wasDown, want bool
	}{{20 * time.Second, false, false}, {30 * time.Second, false, true}, {20 * time.Second, true, true}} {
		synctest.Test(t, func(t *testing.T) {
			api := kubetest.New()
			api.Break(true)
			defer time.AfterFunc(tt.away, func() { api.Break(false) }).Stop()
			if got := NewEnv(Config{Kube: api.Client(t), APIDown: tt.wasDown}).IsAPIDown(t.Context()); got != tt.want {
				t.Errorf("%+v: got %t", tt, got)
			}
		})
	}
}
