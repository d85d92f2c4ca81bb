//go:build linux && kops && matrix

package clouds

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/test/matrix"
)

// TestMatrix runs the rows of package matrix that are not on AWS.
func TestMatrix(t *testing.T) {
	for _, r := range matrix.Rows {
		if r.Cloud != cluster.AWS {
			t.Run(r.Name, func(t *testing.T) { runRow(t, r) })
		}
	}
}
