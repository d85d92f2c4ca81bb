package audit

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

func TestOnlyNamesThatGossipPublishesDependOnIt(t *testing.T) {
	for published, want := range map[string]bool{
		"queue.atlas.k8s.local": true, "queue.local.": true, "shop.example.com": false, "shop.notlocal": false, "local.example.com": false,
	} {
		in := healthy()
		gossiping(&in)
		in.Workloads = &Workloads{Pods: []Workload{{Namespace: "shop", Owner: "Service shop", Published: []string{published}}}}
		if got := slices.Contains(ids(Run(in, nil)), "MU328"); got != want {
			t.Errorf("MU328 is reported for %s: %t; want %t", published, got, want)
		}
	}
}

func TestOnlyRealDependenciesOnProtokubeCount(t *testing.T) {
	for field, want := range map[string]bool{
		`hooks: [{name: a, before: [protokube.service]}]`:                                     false,
		`hooks: [{name: before-protokube, manifest: "ExecStart=/bin/true"}]`:                  false,
		`hooks: [{manifest: "[Unit]\nAfter=protokube.service\nWants=protokube.service"}]`:     false,
		`additionalUserData: [{content: "#!/bin/sh\n  # This runs before protokube.\ntrue"}]`: false,
		`hooks: [{name: a, before: [kubelet.service], requires: [protokube.service]}]`:        true,
		`hooks: [{manifest: "After=protokube.service\nBindsTo=protokube.service"}]`:           true,
		`hooks: [{execContainer: {command: [systemctl, restart, protokube]}}]`:                true,
		`hooks: [{name: protokube.service, disabled: true}]`:                                  true,
		`fileAssets: [{path: /etc/sysconfig/protokube}]`:                                      true,
	} {
		m, err := ReadManifest([]byte("kind: Cluster\nspec:\n  " + field))
		if got := len(m.ProtokubeRefs) > 0; got != want || err != nil {
			t.Errorf("%s depends on protokube: %t, %v; want %t", field, got, err, want)
		}
	}
}

// A rollback keeps the listener of port 3988, and detaches its target group from the control plane.
func TestAPortThatARollbackLeftDoesNotBlockTheNextMigration(t *testing.T) {
	targets := func(listener int, health ...cloud.TargetHealth) change {
		return func(in *Input) {
			in.Cloud.LoadBalancers[0].Listeners[listener].Targets = lists.Map(health, func(h cloud.TargetHealth) cloud.Target {
				return cloud.Target{ID: "i-cp", Health: h}
			})
		}
	}
	const api, controller = 0, 1
	for name, tt := range map[string]struct {
		change change
		blocks bool
	}{
		"it has no targets":       {both(gossiping, targets(controller)), false},
		"its target is draining":  {both(gossiping, targets(controller, cloud.TargetDraining)), false},
		"its target is unhealthy": {both(gossiping, targets(controller, cloud.TargetUnhealthy)), true},
		"new workers need it":     {both(hybrid, targets(controller)), true},
		"port 443 has no targets": {both(gossiping, targets(api)), true},
	} {
		in := healthy()
		tt.change(&in)
		blockers := Run(in, nil).Blockers()
		if got := slices.ContainsFunc(blockers, func(f Finding) bool { return f.ID == "MU505" }); got != tt.blocks || !got && len(blockers) > 0 {
			t.Errorf("%s: the blockers are %+v; want MU505: %t", name, blockers, tt.blocks)
		}
	}
}
