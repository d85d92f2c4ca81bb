package main

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
)

func TestNewNodesKeepTheLimitOfInotifyWatches(t *testing.T) {
	const kept = "fs.inotify.max_user_watches=524288"
	ofCluster, ofGroup := store.Paths(clusterName).Config(), store.Paths(clusterName).Group(workerGroup)
	for name, tt := range map[string]struct {
		key, entry string
		isKept     bool
		screen     string
	}{
		"by default":          {isKept: true, screen: "keep fs.inotify.max_user_watches"},
		"beside another":      {ofCluster, "fs.inotify.max_user_instances=512", true, "keep fs.inotify.max_user_watches"},
		"the cluster's own":   {ofCluster, "fs.inotify.max_user_watches = 1048576", false, "set DNS mode None 2."},
		"an instance group's": {ofGroup, "fs/inotify/max_user_watches=1048576", false, "no longer sets " + kept},
	} {
		t.Run(name, func(t *testing.T) {
			inPipeline(t, func(p *pipeline) {
				if tt.key != "" {
					p.addSysctl(tt.key, tt.entry)
				}
				before := p.readSpec()

				screen := strings.Join(strings.Fields(p.migrateUntil("step  6/13", interrupt)), " ")
				if !strings.Contains(screen, tt.screen) {
					t.Errorf("the screen lacks %q:\n%s", tt.screen, screen)
				}

				forGit, _ := p.muster("reconcile spec-changes " + clusterName)
				if strings.Contains(p.readSpec(), kept) != tt.isKept || strings.Contains(forGit, kept) != tt.isKept {
					t.Errorf("the spec:\n%s\nits changes:\n%s", p.readSpec(), forGit)
				}

				p.muster("rollback --yes " + clusterName)
				if after := p.readSpec(); after != before {
					t.Errorf("the spec after the rollback:\n%s\nbefore the run:\n%s", after, before)
				}
			})
		})
	}
}

func (p *pipeline) addSysctl(key, entry string) {
	_, err := store.Update(p.t.Context(), p.store, key, func(old []byte) ([]byte, error) {
		return spec.Edit(old, spec.Set(spec.Path{{Key: "spec"}, {Key: "sysctlParameters"}}, []any{entry}))
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pipeline) readSpec() string {
	object, err := p.store.Get(p.t.Context(), store.Paths(clusterName).Config())
	if err != nil {
		p.t.Fatal(err)
	}
	return string(object.Data)
}
