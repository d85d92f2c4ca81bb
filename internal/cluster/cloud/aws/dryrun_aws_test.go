//go:build kops

package aws_test

import (
	"testing"

	"github.com/muster-dev/muster/internal/testing/awstest"
)

func TestAWSTheDryRunsOfALaunchTemplatePassAndChangeNothing(t *testing.T) {
	awstest.Start(t)
	w, group := restoredGroup(t)
	before := group().Template

	denied, err := operate(t, w.Cluster).DeniedTemplateWrites(t.Context(), before)
	if len(denied) > 0 || err != nil {
		t.Errorf("got %q, %v; want no denial", denied, err)
	}
	if after := group().Template; after.Version != before.Version || after.Older != before.Older {
		t.Errorf("the launch template was %+v, and is %+v", before, after)
	}
}
