package s3

import (
	"context"
	"testing"

	"github.com/muster-dev/muster/internal/testing/storetest"
)

func TestATimeoutOfARequestIsTransient(t *testing.T) {
	s := &Store{url: "s3://kops-state"}
	storetest.Timeouts(t, func(ctx context.Context, err error) error { return s.classifyError(ctx, "write", "a/config", err) })
}
