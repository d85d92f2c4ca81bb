package observe

import (
	"context"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
)

// flatcarCloud has one group, which runs Flatcar. Each read of the AMI ends with err.
type flatcarCloud struct {
	cloud.Provider
	err error
}

func (flatcarCloud) Observe(context.Context) (*cloud.Observation, error) {
	return &cloud.Observation{Cloud: cluster.AWS, Groups: []cloud.Group{{Name: "nodes", Template: cloud.Template{Image: "ami-1"}}}}, nil
}

func (p flatcarCloud) Images(context.Context, []string) (map[string]cloud.Image, error) {
	return map[string]cloud.Image{"ami-1": {Owner: "075585003325", Name: "Flatcar-stable-4459.2.1-hvm"}}, p.err
}

func TestAnAMIsNameIsReadIfThePinNeedsIt(t *testing.T) {
	for _, tt := range []struct {
		image    string
		err      error
		observed bool
		pin      string
	}{
		{"flatcar/Flatcar-stable-*-hvm", nil, true, "075585003325/Flatcar-stable-4459.2.1-hvm"},
		{"flatcar/Flatcar-stable-*-hvm", cloud.ErrDenied, true, ""},
		{"flatcar/Flatcar-stable-*-hvm", cloud.ErrTransient, false, ""},
		{"ssm:/company/ami", cloud.ErrTransient, true, "ami-1"},
	} {
		c := &Cluster{Spec: &cluster.Cluster{Cloud: cluster.AWS, Groups: []cluster.Group{{Name: "nodes", Image: tt.image}}}}
		err := c.Observe(t.Context(), flatcarCloud{err: tt.err})
		if pin := imagepin.Images(c.Spec, c.Cloud)["nodes"]; err != nil || (c.CloudError == nil) != tt.observed || pin != tt.pin {
			t.Errorf("%+v: got the pin %q, and the errors %v and %q", tt, pin, err, c.CloudError)
		}
	}
}
