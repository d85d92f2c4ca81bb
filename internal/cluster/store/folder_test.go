package store_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// storeAt gives a store another URL.
type storeAt struct {
	store.Store
	url string
}

func (s storeAt) URL() string { return s.url }

func TestAClusterWhoseFilesAreElsewhereIsRefused(t *testing.T) {
	const name = "/atlas.k8s.local"

	for _, tt := range []struct{ state, base, want string }{
		{"s3://state", "", ""},
		{"s3://state", "s3://state" + name, ""},
		{"s3://state/", "s3://state" + name + "/", ""},
		{"s3://state/prod", "s3://state//prod/." + name, ""},
		{"s3://state", "do://state" + name, ""},
		{"hos://state", "s3://state" + name, ""},
		{"gs://state", "gs://state/" + name, ""},
		{"azureblob://account/state", "azureblob://account/state" + name, ""},
		{"azureblob://account/state", "azureblob://state" + name, ""},
		{"file:///tmp/copy", "s3://state" + name, ""},

		{"s3://state", "s3://state/staging" + name, "kops replace --state s3://state/staging --force"},
		{"s3://state", "s3://old" + name + "/", "use --state s3://old with"},
		{"s3://state", "gs://state" + name, "use --state gs://state with"},
		{"s3://state/prod", "s3://prod" + name, "use --state s3://prod with"},
		{"s3://state", "s3://state/atlas", "set spec.configBase to this folder"},
		{"s3://state", "s3:/" + name, "set spec.configBase to this folder"},
	} {
		st := atlas(t, map[string]string{"atlas.k8s.local/config": config + "  configBase: '" + tt.base + "'\n"})
		c, err := store.Read(t.Context(), storeAt{st, tt.state}, "atlas.k8s.local")
		if err != nil {
			t.Fatal(err)
		}

		refusal, isRefused := errors.AsType[*store.Error](c.CheckFolder())
		switch {
		case isRefused != (tt.want != ""):
			t.Errorf("%+v: got %v", tt, refusal)
		case isRefused && !strings.Contains(refusal.Next, tt.want):
			t.Errorf("%+v: the advice is %q", tt, refusal.Next)
		case isRefused != (c.KopsVersion == ""):
			t.Errorf("%+v: the version of kOps is %q", tt, c.KopsVersion)
		}
	}
}
