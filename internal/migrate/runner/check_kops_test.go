package runner

import (
	"errors"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

func TestARegressionOfKopsIsRefusedOnlyIfItHarmsTheCluster(t *testing.T) {
	manifest, err := audit.ReadManifest([]byte("kind: Cluster\nspec:\n  authentication: {aws: {backendMode: CRD}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		version        string
		refused, warns bool
	}{
		{"1.36.0", true, false},
		{"1.36.1", false, true},
		{"1.36.2", false, false},
	} {
		var output notes
		r := Runner{reporter: &output, kops: &kopsbin.Kops{Version: tt.version}, stored: &observe.Cluster{Features: manifest}}
		err := r.checkKopsPatch(t.Context())
		if _, refused := errors.AsType[*InputError](err); refused != tt.refused || (output.Len() > 0) != tt.warns {
			t.Errorf("%+v: error %v, output %q", tt, err, &output)
		}
	}
}
