//go:build linux

package etcdmanager

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/test/e2e/fake/cloudapi"
)

// zone is a cloud that has only volumes, and refuses some attachments before it makes one.
type zone struct {
	provider
	volumes         []cloudapi.Volume
	refusals, calls int
}

func (z *zone) Volumes(context.Context) ([]cloudapi.Volume, error) { return z.volumes, nil }

func (z *zone) Attach(_ context.Context, volume, server string) error {
	if z.calls++; z.calls <= z.refusals {
		return errors.New("IncorrectState")
	}
	for n, v := range z.volumes {
		if v.ID == volume {
			z.volumes[n].Server = server
		}
	}
	return nil
}

func TestItAttachesTheFirstFreeVolumeInFiveAttempts(t *testing.T) {
	for refusals, want := range map[int]string{0: "copy", 4: "copy", 5: ""} {
		synctest.Test(t, func(t *testing.T) {
			tags := map[string]string{"etcd": "a/a"}
			z := &zone{refusals: refusals, volumes: []cloudapi.Volume{{ID: "own", Server: "old", Tags: tags}, {ID: "copy", Tags: tags}}}
			c := &cloud{provider: z, self: cloudapi.Server{ID: "new"}, flags: flags{"volume-provider": "aws", "volume-tag": "etcd", "volume-name-tag": "etcd"}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began := time.Now()
			v, err := c.waitForVolume(ctx)
			if took := time.Since(began); v.ID != want || z.calls != min(refusals+1, 5) || err == nil && took != time.Duration(refusals)*time.Minute {
				t.Errorf("with %d refusals it has volume %q after %d calls and %v (%v); want %q", refusals, v.ID, z.calls, took, err, want)
			}
		})
	}
}
