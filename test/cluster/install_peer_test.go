package cluster

import (
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// What nodeup makes files and units of.
type (
	nodeFile struct{ Path, Content string }
	nodeHook struct {
		Name, Manifest string
		Raw            bool `yaml:"useRawManifest"`
	}
)

// installPeer checks that the real kOps hands what muster install writes, unchanged, to the next nodes of one group and of no other, and
// that uninstall undoes it. What a node does with it is tested on systemd, in package takeover.
func (s *setup) installPeer(role cluster.Role, folder string, kops func(...string) string) {
	s.realKops()
	// update returns the hash of the configuration that each group's next node accepts.
	update := func() map[string]string {
		kops("update", "cluster", "--create-kube-config=false", "--yes")
		hashes := make(map[string]string)
		for _, g := range s.observe().Cloud.Groups {
			hashes[g.Name] = g.Template.Boot.ConfigHash
		}
		return hashes
	}
	before := update()
	install := s.muster(nil, "install", "--via", "kops", "--program", "muster-peer", "--url", "https://downloads.test/muster-peer", "--sha256", strings.Repeat("5a", 32), "--yes")
	code := install.wait()
	next := regexp.MustCompile(`--instance-group (\S+) --yes`).FindStringSubmatch(install.output())
	if code != 0 || next == nil || s.group(next[1]).Role != role {
		s.Fatalf("exit %d, next %q; want a group of role %s", code, next, role)
	}
	group := next[1]
	after := update()
	sum := sha256.Sum256(s.handedOn(folder, group))
	for name, want := range before {
		if name == group {
			want = base64.StdEncoding.EncodeToString(sum[:])
		}
		if after[name] != want {
			s.Errorf("new nodes of %s accept configuration %s; want %s", name, after[name], want)
		}
	}
	s.do(0, "uninstall", "--via", "kops", "--yes")
	if got := update()[group]; got != before[group] {
		s.Errorf("after uninstall the configuration is %s; want %s again", got, before[group])
	}
}

// handedOn returns a group's node configuration, which must have the one hook and the one file of its spec.
func (s *setup) handedOn(folder, group string) []byte {
	read := func(key string, into any) []byte {
		o, err := s.store.Get(s.Context(), key)
		if err == nil {
			err = yaml.Unmarshal(o.Data, into)
		}
		if err != nil {
			s.Fatal(err)
		}
		return o.Data
	}
	var written struct {
		Spec struct {
			Files []nodeFile `yaml:"fileAssets"`
			Hooks []nodeHook
		}
	}
	var rendered struct {
		Files []nodeFile   `yaml:"FileAssets"`
		Hooks [][]nodeHook `yaml:"Hooks"`
	}
	read(store.Paths(s.name).Group(group), &written)
	config := read(store.Paths(s.name).NodeConfig(folder, group), &rendered)
	want := written.Spec
	if len(want.Files) != 1 || len(want.Hooks) != 1 || !slices.Contains(rendered.Files, want.Files[0]) || !slices.Equal(slices.Concat(rendered.Hooks...), want.Hooks) {
		s.Errorf("nodeup gets %+v; want %+v", rendered, want)
	}
	return config
}
