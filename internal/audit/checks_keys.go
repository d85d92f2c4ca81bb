package audit

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
)

// keysDiffer is the only finding that cannot be accepted, because every update of a run would fail or would cut off the new nodes.
const keysDiffer = "MU733"

// A KeyProblem is a keyset, a secret or a volume of etcd that is not the one with which the nodes work.
type KeyProblem struct {
	// Resource is TYPE/NAME, as in kOps's preview.
	Resource string
	Kind     KeyProblemKind
}

// KeyProblemKind says what kOps's preview shows of a [KeyProblem].
type KeyProblemKind int

// The kinds.
const (
	KeyMissing KeyProblemKind = iota
	KeyRewritten
	// KeySwitched means that the keyset has another primary keypair than the nodes' configuration.
	KeySwitched
	VolumeMissing
)

// Observed says what is wrong with the resource.
func (p KeyProblem) Observed() string {
	return map[KeyProblemKind]string{
		KeyMissing:    "kOps does not find it in the state store, and would create a new one that the running nodes do not have",
		KeyRewritten:  "kOps would write it anew, because its name, its format or its certificate is not what kOps expects",
		KeySwitched:   "its primary keypair is not the one in the nodes' configuration, so new nodes would get another key than the running ones",
		VolumeMissing: "kOps does not find this volume of etcd, and would create an empty one",
	}[p.Kind]
}

// Fix says what to do about the problem.
func (p KeyProblem) Fix() string {
	const apply = "apply that with the cluster's present kOps before you migrate"

	switch p.Kind {
	case KeyRewritten:
		return "if you have replaced it yourself, " + apply + "; otherwise restore it from an earlier object version or a backup"
	case KeySwitched:
		return "if you are rotating it, complete the rotation before you migrate; otherwise restore it from an earlier object version or a backup"
	case VolumeMissing:
		return "if it was lost, restore it from a backup; if its tags were changed, put them back; or else revert the edit of the spec that asks for it"
	}
	return "if the state store has it, a read has failed, so try again; if it was lost, restore it from an earlier object version or a backup; " +
		"if you want a new one, " + apply
}

// checkKeys reports the keysets, secrets and etcd volumes that are not those with which the nodes work. The names of the keysets are known
// without a preview.
func checkKeys(in Input, r *Report) {
	var reported []string
	block := func(resource, observed, next string) {
		if !slices.Contains(reported, resource) {
			reported = append(reported, resource)
			f := r.addFinding(keysDiffer, resource, "%s", observed)
			f.Next, f.Blocks, f.IsImpossible = next, in.stageOfNextUpdate(), true
		}
	}

	groups := in.Inspection.Boot.Groups
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		for _, o := range groups[group].Legacy {
			name := path.Base(strings.TrimSuffix(o.URL, "/keyset.yaml"))
			observed := "the state store has it only under its former name, " + legacyKeysets[name] + ", where newer patches of kOps do not look; they would create a new key"
			block(kops.KeypairTask+"/"+name, observed, "copy "+o.LegacyURL+" to "+o.URL)
		}
	}

	for _, p := range in.Inspection.Previews.KeyProblems {
		block(p.Resource, p.Observed(), p.Fix())
	}
}
