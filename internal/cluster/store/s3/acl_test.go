package s3_test

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/s3"
)

// As kOps does: docs/getting_started/aws.md, "Sharing an S3 bucket across multiple accounts", and v1.36.2,
// util/pkg/vfs/s3fs.go:302.
func TestWrittenObjectsGetTheACLThatKopsWouldGiveThem(t *testing.T) {
	for variable, want := range map[string]string{"": "", " bucket-owner-full-control": "bucket-owner-full-control"} {
		t.Setenv("KOPS_STATE_S3_ACL", variable)
		got := "no write"
		s := serve(t, func(_ http.ResponseWriter, r *http.Request) { got = r.Header.Get("X-Amz-Acl") })
		if _, err := s.Put(t.Context(), "lyra.k8s.local/config", nil, store.Any); err != nil || got != want {
			t.Errorf("KOPS_STATE_S3_ACL=%q: ACL %q, %v; want %q", variable, got, err, want)
		}
	}
	t.Setenv("KOPS_STATE_S3_ACL", "everybody")
	if _, err := s3.Open(context.Background(), s3.Config{Bucket: "b", Endpoint: "http://127.0.0.1:1", Region: "us-east-1", AccessKey: "a", SecretKey: "b"}); err == nil || !strings.Contains(err.Error(), `"everybody"`) {
		t.Errorf("an ACL that is none: %v", err)
	}
}

func TestABucketThatRequiresEncryptionIsWrittenAsByKops(t *testing.T) {
	for hasDefault, want := range map[bool]string{false: "- AES256 AES256", true: "- -"} {
		var asked []string
		s := serve(t, func(w http.ResponseWriter, r *http.Request) {
			encryption := r.Header.Get("X-Amz-Server-Side-Encryption")
			if r.Method == http.MethodPut {
				asked = append(asked, cmp.Or(encryption, "-"))
			}
			if encryption == "" && (!hasDefault || !r.URL.Query().Has("encryption")) {
				refuse(w, http.StatusForbidden, "AccessDenied", "Access Denied")
			}
		})
		for range 2 {
			if _, err := s.Put(t.Context(), "lyra.k8s.local/config", []byte("spec"), store.Any); errors.Is(err, store.ErrDenied) != hasDefault {
				t.Errorf("default encryption %t: %v", hasDefault, err)
			}
		}
		if got := strings.Join(asked, " "); got != want {
			t.Errorf("default encryption %t: asked for %q, want %q", hasDefault, got, want)
		}
	}
}
