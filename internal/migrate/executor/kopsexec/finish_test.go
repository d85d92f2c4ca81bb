package kopsexec_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

func TestARunEndsWhenKopsHasNothingToUpdate(t *testing.T) {
	const largerGroup = "AutoscalingGroup/nodes-a.lyra.k8s.local\n  \tMaxSize             \t 2 -> 3"
	const warmPool = "WarmPool/nodes-a.lyra.k8s.local\n  \tMinSize             \t 0 -> 1"
	for name, tt := range map[string]struct {
		previews []string // the resource that each lists
		updates  int
		ended    string
	}{
		"nothing is left":                {[]string{""}, 0, runstate.EndedDone},
		"something is left":              {[]string{largerGroup, ""}, 1, runstate.EndedDone},
		"kOps lists it whatever it does": {[]string{warmPool, warmPool}, 1, runstate.EndedDone},
		"something else appears":         {[]string{warmPool, largerGroup}, 1, runstate.EndedStopped},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := fakeSetup(t, nil, "")
			f := s.plan(cluster.None)
			s.runUntil(f, plan.StepScrub)
			updates := 0
			e := s.executor(f, func(c *kopsexec.Config) {
				c.Kops.Start = func(_ context.Context, args []string, out io.Writer) (err error) {
					switch {
					case slices.Contains(args, "--yes"):
						updates++
					case tt.previews[updates] == "":
						_, err = fmt.Fprintln(out, "No changes need to be applied")
					default:
						_, err = fmt.Fprintf(out, "Will modify resources:\n  %s\n\nMust specify --yes to apply changes\n", tt.previews[updates])
					}
					return err
				}
			})
			if r, progress := s.run(f, e); r.Ended != tt.ended || updates != tt.updates {
				t.Errorf("%s: %+v after %d updates\n%s", name, r, updates, progress)
			}
		})
	}
}

func TestAMigrationIsNotDoneWhileKopsWouldReplaceANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.runUntil(f, plan.StepScrub)
		node := s.kube.Node(s.kube.Nodes()[0])
		node.Annotations = map[string]string{"kops.k8s.io/needs-update": ""}
		s.kube.PutNode(*node)
		if r, _ := s.runPass(f, reconcile.Config{}, nil); r.Ended != runstate.EndedWaiting || !strings.Contains(r.Why, "it lists "+node.Name+"; run: kops rolling-update cluster --name lyra.k8s.local --yes") {
			t.Errorf("got %+v", r)
		}
		node.Annotations = nil
		s.kube.PutNode(*node)
		s.wantEnd(f, journal.Forward, runstate.EndedDone)
	})
}

// putAddon writes an add-on's manifest and its entry of the channel, and returns its hash.
func (s *setup) putAddon(name, manifest, needsRollingUpdate string) (hash string) {
	paths := store.Paths(s.name)
	hash = fmt.Sprintf("%x", sha256.Sum256([]byte(manifest)))
	channel := regexp.MustCompile(`(?m)^  - \{name: `+name+`.*\n`).ReplaceAll(s.read(paths.BootstrapChannel()), nil)
	channel = fmt.Appendf(channel, "  - {name: %s, manifest: %[1]s/v1.yaml, manifestHash: %q, needsRollingUpdate: %q}\n", name, hash, needsRollingUpdate)
	s.write(paths.Addons()+"/"+name+"/v1.yaml", []byte(manifest))
	if err := cloudtest.PutChannel(s.t.Context(), s.store, s.name, channel); err != nil {
		s.t.Error(err)
	}
	return hash
}

// recordAddon annotates the namespace as kOps's channels does when it has applied an add-on.
func (s *setup) recordAddon(name, hash string) {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"addons.k8s.io/%s":%q}}}`, name, `{"manifestHash":"`+hash+`"}`)
	if _, err := s.kube.Client(s.t).CoreV1().RESTClient().Patch(types.MergePatchType).AbsPath("/api/v1/namespaces/kube-system").Body(patch).DoRaw(s.t.Context()); err != nil {
		s.t.Error(err)
	}
}

func TestTheCanaryIsLaunchedAfterTheAddonThatMarksNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.runUntil(f, plan.StepCanary)
		const cilium = "networking.cilium.io"
		s.recordAddon(cilium, "that of kOps 1.35")
		hash, before := s.putAddon(cilium, "kind: DaemonSet", "all"), s.kube.Nodes()
		var marked []string
		time.AfterFunc(5*time.Minute, func() {
			marked = s.kube.Nodes()
			s.recordAddon(cilium, hash)
		})
		s.runUntil(f, plan.StepRollWorkers)
		if !slices.Equal(marked, before) {
			t.Errorf("the add-on has marked %v, want the old nodes %v", marked, before)
		}
	})
}

func TestClusterAutoscalerKeepsItsNodeGroupsDuringARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		var seen []string // by each update that follows another
		key := store.Paths(s.name).Addons() + "/" + kops.AutoscalerAddon + "/v1.yaml"
		s.putAddon(kops.AutoscalerAddon, "--nodes=2:3:nodes-a", "")
		s.afterEachUpdate(func(_ string, args []string) {
			seen = append(seen, string(s.read(key)))
			if slices.Contains(args, "--instance-group-roles=control-plane") {
				s.putAddon(kops.AutoscalerAddon, "no groups", "")
			}
		})
		f := s.plan(cluster.None)
		s.runUntil(f, plan.StepScrub)
		progress := s.wantEnd(f, journal.Back, runstate.EndedRolledBack)
		if slices.Contains(seen, "no groups") || !strings.Contains(progress.String(), "keeping the node groups of Cluster Autoscaler") {
			t.Errorf("the add-on was %q\n%s", seen, progress)
		}
	})
}
