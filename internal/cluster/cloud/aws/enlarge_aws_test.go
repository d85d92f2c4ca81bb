//go:build kops

package aws_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// operateUntil returns an operator whose process dies before its nth change.
func operateUntil(t *testing.T, emulator, name string, n int32) *aws.Operator {
	target, err := url.Parse(emulator)
	if err != nil {
		t.Fatal(err)
	}
	var changes atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the emulator refuses one that is cut off
		if !bytes.Contains(body, []byte("Action=Describe")) && changes.Add(1) >= n {
			http.Error(w, "killed", http.StatusForbidden)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	o, err := aws.NewOperator(t.Context(), aws.Config{Cluster: name, Endpoint: proxy.URL, Timeout: 30 * time.Second, Attempts: 1})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestAWSAnEnlargedGroupIsRestoredAfterAKillBeforeEachChange(t *testing.T) {
	emulator := awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	w.AddGroup(controlPlane, 1)
	group := func() cloud.Group { return groupNamed(t, observe(t, w.Cluster), controlPlane.Group) }
	for n, killed := int32(1), true; killed; n++ {
		before, ctx := group(), t.Context()
		old, dying := ids(before)[0], operateUntil(t, emulator, w.Cluster, n)
		killed = dying.Enlarge(ctx, before.ID) != nil || dying.Retire(ctx, before.ID, old) != nil || dying.Shrink(ctx, before.ID) != nil

		// The next process keeps the old instance while it runs, and otherwise the successor.
		g, o := group(), operate(t, w.Cluster)
		if g.Desired != before.Desired || len(ids(g)) == 0 || len(ids(g)) > 2 {
			t.Fatalf("killed before change %d, the group is %+v; want its own size, and one or two instances", n, g)
		}
		keep := ids(g)[max(0, slices.Index(ids(g), old))]
		for _, i := range g.Instances {
			if i.ID != keep {
				twice(t, "retire", func() error { return o.Retire(ctx, g.ID, i.ID) })
			}
		}
		twice(t, "shrink", func() error { return o.Shrink(ctx, g.ID) })
		if g = group(); g.Enlarged || g.Min != before.Min || g.Desired != before.Desired || g.Max != before.Max || !slices.Equal(ids(g), []string{keep}) || !killed && keep == old {
			t.Fatalf("killed before change %d, the group ends as %+v; want %s alone, and the sizes of %+v", n, g, keep, before)
		}
	}
}
