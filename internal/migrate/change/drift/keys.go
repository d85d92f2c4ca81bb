package drift

import (
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// WritesKey reports whether the change creates or rewrites a keyset or a secret.
func (c Change) WritesKey() bool { return kops.IsKeyTask(c.Resource.Type) }

// CreatesVolume reports whether the change creates a volume of etcd.
func (c Change) CreatesVolume() bool {
	return kops.IsVolumeTask(c.Resource.Type) && c.Resource.Action == preview.Create
}

// ModifiesVolume reports whether the change is to an existing volume of etcd.
func (c Change) ModifiesVolume() bool {
	return kops.IsVolumeTask(c.Resource.Type) && c.Resource.Action == preview.Modify
}

// RespellsMemberLabel reports whether the change only writes the label of a disk on GCE as another release does, for the same member. It
// is the one change to a volume that a migration, and its rollback, consist of.
func (c Change) RespellsMemberLabel() bool {
	if c.Resource.Type != kops.DiskTask || c.Field.Name != "Labels" {
		return false
	}

	// A label is KEY: MEMBER/MEMBERS, with -2f for the slash.
	member := func(label preview.Item) string {
		keyAndMember, _, _ := strings.Cut(label.Value, "-2f")
		return keyAndMember
	}
	lost, gained := c.Field.Diff()
	isOneLabel := len(lost) == 1 && len(gained) == 1
	return isOneLabel && strings.HasPrefix(lost[0].Value, kops.GCEMemberLabel) && member(lost[0]) == member(gained[0])
}

// KeyProblems returns what some changes show of keysets, secrets and etcd volumes that are not those with which the nodes work. It names
// each once.
func KeyProblems(changes []Change) (problems []audit.KeyProblem) {
	add := func(resource string, kind audit.KeyProblemKind) {
		if !slices.ContainsFunc(problems, func(p audit.KeyProblem) bool { return p.Resource == resource }) {
			problems = append(problems, audit.KeyProblem{Resource: resource, Kind: kind})
		}
	}

	for _, c := range changes {
		switch r := c.Resource; {
		case c.CreatesVolume():
			add(r.Address(), audit.VolumeMissing)
		case c.WritesKey() && r.Action == preview.Create:
			add(r.Address(), audit.KeyMissing)
		case c.WritesKey():
			add(r.Address(), audit.KeyRewritten)
		}

		for _, keyset := range c.switchedKeysets() {
			add(kops.KeypairTask+"/"+keyset, audit.KeySwitched)
		}
	}

	return problems
}

// keypairID matches an entry of KeypairIDs in a node configuration, which is the serial number of a keyset's primary certificate
// (v1.36.2:pkg/nodemodel/nodeupconfigbuilder.go, loadCertificates). The names are those of pkg/model/pki.go and of etcd-manager's model.
var keypairID = regexp.MustCompile(`^\s*((?:kubernetes|apiserver-aggregator|etcd-\w+)-ca[\w-]*|service-account): "(\d+)"$`)

// switchedKeysets returns the keysets of which the change gives nodes another primary keypair.
func (c Change) switchedKeysets() (names []string) {
	if c.Field.Text == nil || !strings.HasPrefix(c.Resource.Name, "nodeupconfig-") {
		return nil
	}

	lost, gained := c.Field.Text.Lines()
	today := map[string]string{}
	for _, line := range lost {
		if m := keypairID.FindStringSubmatch(line); m != nil {
			today[m[1]] = m[2]
		}
	}

	for _, line := range gained {
		if m := keypairID.FindStringSubmatch(line); m != nil && today[m[1]] != "" && today[m[1]] != m[2] {
			names = append(names, m[1])
		}
	}
	return names
}
