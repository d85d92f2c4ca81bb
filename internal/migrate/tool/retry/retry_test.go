package retry

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"testing"
	"testing/synctest"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
)

func TestWhatIsRepeatedAndReportedOnce(t *testing.T) {
	const all = int(Patience/Interval) + 1
	for _, tt := range []struct {
		err          error
		calls, reads int
	}{
		{store.ErrTransient, all, all},
		{&url.Error{Op: "Get", Err: io.EOF}, all, all},
		{&net.DNSError{IsNotFound: true}, all, all},
		{Unanswered(errors.New("kops has no network")), all, all},
		{cloud.ErrTransient, 1, all},
		{apierrors.NewUnauthorized("the token has expired"), 1, all},
		{apierrors.NewForbidden(schema.GroupResource{}, "", io.EOF), 1, 1},
		{cloud.ErrDenied, 1, 1},
		{store.ErrDenied, 1, 1},
		{Permanent(store.ErrTransient), 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls, reads, reports int
			ctx := WithLog(t.Context(), func(string) { reports++ })
			inner := func() error {
				return Call(t.Context(), func() error { calls++; return fmt.Errorf("call: %w", tt.err) })
			}
			if err := Call(t.Context(), inner); !errors.Is(err, tt.err) || calls != tt.calls {
				t.Errorf("%v: got %v after %d nested calls, want %d", tt.err, err, calls, tt.calls)
			}
			if Read(ctx, 0, func() error { reads++; return tt.err }); reads != tt.reads || reports != min(reads-1, 1) {
				t.Errorf("%v: %d reads and %d reports, want %d reads", tt.err, reads, reports, tt.reads)
			}
		})
	}
}
