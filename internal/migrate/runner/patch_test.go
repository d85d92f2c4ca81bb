package runner

import (
	"errors"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

func TestARegressionOfKopsStopsOnlyAMigration(t *testing.T) {
	manifest, err := audit.ReadManifest([]byte("kind: Cluster\nspec:\n  authentication: {aws: {backendMode: CRD}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		version        string
		direction      journal.Direction
		refused, warns bool
	}{
		{"1.36.0", journal.Forward, true, false},
		{"1.36.1", journal.Forward, false, true},
		{"1.36.2", journal.Forward, false, false},
		{"1.36.0", journal.Back, false, false},
		{"1.36.0", journal.Abort, false, false},
	} {
		var output notes
		r := Runner{reporter: &output, config: reconcile.Config{Direction: tt.direction}, stored: &observe.Cluster{Features: manifest}}
		err := r.checkKopsPatch(&kopsbin.Kops{Version: tt.version})
		if _, refused := errors.AsType[*InputError](err); refused != tt.refused || (output.Len() > 0) != tt.warns {
			t.Errorf("%+v: error %v, output %q", tt, err, &output)
		}
	}
}
