package kopsexec_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// imageProvider launches every group from one AMI.
type imageProvider struct {
	editedProvider
	image cloud.Image
	err   error
}

func (p imageProvider) Images(context.Context, []string) (map[string]cloud.Image, error) {
	if p.err != nil {
		return nil, p.err
	}
	return map[string]cloud.Image{"ami-1": p.image}, nil
}

func withImage(image cloud.Image, err error) func(*kopsexec.Config) {
	return func(c *kopsexec.Config) {
		c.Provider = imageProvider{editedProvider{c.Provider, func(o *cloud.Observation) {
			for i := range o.Groups {
				o.Groups[i].Template.Image = "ami-1"
			}
		}}, image, err}
	}
}

// removeObject deletes an object of the cluster, and returns a function that puts it back.
func (s *setup) removeObject(key string) (restore func()) {
	key = s.name + "/" + key
	o, err := s.store.Get(s.t.Context(), key)
	if err == nil {
		err = s.store.Delete(s.t.Context(), key, store.Any)
	}
	if err != nil {
		s.t.Error(err)
	}
	return func() {
		if _, err := s.store.Put(s.t.Context(), key, o.Data, store.Any); err != nil {
			s.t.Error(err)
		}
	}
}

// unlistable is a state store that denies listing the keysets.
type unlistable struct{ store.Store }

func (s unlistable) List(ctx context.Context, prefix string) ([]string, error) {
	if strings.HasSuffix(prefix, "/pki") {
		return nil, store.ErrDenied
	}
	return s.Store.List(ctx, prefix)
}

func TestNoControlPlaneNodeIsTerminatedIfItsSuccessorsBootFilesCannotBeListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 1)
		f := s.runToEndOf(plan.StepUpdateControlPlane)
		before := running(s.group("control-plane-a"))
		s.wantStopWithoutLoss(f, func(c *kopsexec.Config) { c.Store = unlistable{c.Store} },
			"cannot verify that the state store has the files that a new instance of control-plane-a reads at boot", "list pki/", "s3:ListBucket")
		if now := running(s.group("control-plane-a")); !slices.Equal(now, before) {
			t.Fatalf("the control plane was %v and is %v", before, now)
		}
		s.wantDone(f, nil)
	})
}

func TestNoControlPlaneNodeIsTerminatedIfItsSuccessorCannotBoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 1)
		f := s.runToEndOf(plan.StepUpdateControlPlane)
		before := running(s.group("control-plane-a"))
		wantStop := func(change func(*kopsexec.Config), reason string) {
			t.Helper()
			s.wantStopWithoutLoss(f, change, "could not boot", reason)
			if now := running(s.group("control-plane-a")); !slices.Equal(now, before) {
				t.Fatalf("%s: the control plane was %v and is %v", reason, before, now)
			}
		}
		const channels = "manifests/channels/kops-channels.yaml"
		restore := s.removeObject(channels)
		wantStop(nil, "s3://kops-state/lyra.k8s.local/"+channels)
		restore()

		restore = s.removeObject("pki/private/service-account/keyset.yaml")
		s.wantStopWithoutLoss(f, nil, "service-account/keyset.yaml was deleted since the run began")
		restore()

		wantStop(withImage(cloud.Image{Unusable: "does not exist"}, nil), "ami-1 does not exist")
		wantStop(withImage(cloud.Image{Name: "ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20250624"}, nil), "Ubuntu 20.04")

		// An object that disappears after the replacement has begun.
		wantStop(spyOn(func(string, string) { restore = s.removeObject("manifests/etcd/main-control-plane-a.yaml") }), "main-control-plane-a.yaml")
		restore()

		s.wantDone(f, nil)
	})
}

func TestNoControlPlaneNodeIsTerminatedIfItsSuccessorCannotBeChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 1)
		f := s.runToEndOf(plan.StepUpdateControlPlane)
		before := running(s.group("control-plane-a"))

		// The roles come last, since the steps before the roll need them.
		for _, unknown := range []struct {
			reason string
			change func(*kopsexec.Config)
		}{
			{"ec2:DescribeImages: denied; " + cloud.OperatorPolicyAdvice, withImage(cloud.Image{}, fmt.Errorf("ec2:DescribeImages: %w", cloud.ErrDenied))},
			{"first give this image to a group of workers", withImage(cloud.Image{Name: "golden-7"}, nil)},
			{"permissions: ", withUnreadRoles},
		} {
			s.wantStopWithoutLoss(f, unknown.change, "it is unknown whether a new instance of control-plane-a could boot", unknown.reason)
			if now := running(s.group("control-plane-a")); !slices.Equal(now, before) {
				t.Fatalf("%s: the control plane was %v and is %v", unknown.reason, before, now)
			}
		}

		// The name of an image tells nothing, but the nodes run it.
		s.wantDone(f, func(c *kopsexec.Config) {
			c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) {
				for _, g := range o.Groups {
					for i := range g.Instances {
						g.Instances[i].Image = "ami-1"
					}
				}
			}}
			withImage(cloud.Image{Name: "golden-7"}, nil)(c)
		})
	})
}

func withUnreadRoles(c *kopsexec.Config) {
	c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) { o.Roles = nil }}
}
