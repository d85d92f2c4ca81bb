package audit

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/kops"
)

func withKubenet(kubernetes string) change {
	return both(gossiping, func(in *Input) { in.Spec.Networking, in.Spec.KubernetesVersion = "kubenet", kubernetes })
}

func TestACloudControllerThatWritesNoRoutesIsABlocker(t *testing.T) {
	const faulty = "registry.k8s.io/provider-aws/cloud-controller-manager:v1.34.0"

	pinned := func(image string) change {
		return both(withFields(t, "cloudControllerManager: {image: '"+image+"'}"), withKubenet("1.34.2"))
	}
	unappliedFix := func(viaKops bool) change {
		return both(pinned(kops.FixedCloudController), func(in *Input) {
			completed, err := unapplied.ParseCompleted([]byte("{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, spec: {cloudControllerManager: {image: '" + faulty + "'}}}"))
			if err != nil {
				t.Fatal(err)
			}
			in.Inspection.LastUpdate.Completed, in.ViaKops = completed, viaKops
		})
	}

	for name, tt := range map[string]struct {
		change             change
		blocks, blocksBack bool
	}{
		"the default of kOps 1.35":        {withKubenet("1.34.2"), true, true},
		"a pinned image with the bug":     {pinned(faulty), true, true},
		"an unapplied fix with Terraform": {unappliedFix(false), true, false},
		"an unapplied fix with kOps":      {unappliedFix(true), false, false},
		"the fixed image":                 {pinned(kops.FixedCloudController), false, false},
		"Kubernetes 1.33":                 {withKubenet("1.33.5"), false, false},
		"Calico":                          {both(withKubenet("1.34.2"), func(in *Input) { in.Spec.Networking = "calico" }), false, false},
		"another cloud":                   {both(withKubenet("1.34.2"), func(in *Input) { in.Spec.Cloud = cluster.Hetzner }), false, false},
		"kOps 1.36.2":                     {both(withKubenet("1.34.2"), func(in *Input) { in.Version, in.Cloud = "1.36.2", nil }), false, true},
	} {
		in := healthy()
		tt.change(&in)

		r := in.newReport()
		checkRoutes(in, &r)
		if blocks := len(r.Blockers()) == 1; blocks != tt.blocks || len(r.Findings) != len(r.Blockers()) {
			t.Errorf("%s: the findings are %+v", name, r.Findings)
		}
		if got := in.RouteBlockersOfGossip(); (len(got) > 0) != tt.blocksBack {
			t.Errorf("%s: the blockers of a return to gossip are %q", name, got)
		}
	}
}
