package s3

import (
	"strings"
	"testing"

	"github.com/aws/smithy-go"
)

func TestWithoutARegionErrorsPointToOtherPartitions(t *testing.T) {
	for _, code := range []string{"InvalidAccessKeyId", "NoSuchBucket", "AccessDenied"} {
		for s, want := range map[*Store]bool{{regionAssumed: true}: true, {}: false, {regionAssumed: true, endpoint: "https://minio.example"}: false} {
			err := s.classifyError(t.Context(), "read", "", &smithy.GenericAPIError{Code: code})
			if got := strings.Contains(err.Error(), "set AWS_REGION"); got != want {
				t.Errorf("%s with %+v: %v; want the advice to set a region: %v", code, s, err, want)
			}
		}
	}
}
