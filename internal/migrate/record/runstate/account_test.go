package runstate

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func entryWith(kind journal.Kind, result string, detail any) journal.Entry {
	data, _ := json.Marshal(detail)
	return journal.Entry{Kind: kind, Result: result, Detail: data}
}

func TestTheAccountNamesWhatWasKeptAndGivenUp(t *testing.T) {
	const cilium, handler = "ConfigMap/kube-system/cilium-config", "Deployment/kube-system/handler"
	overrides := journal.Flag{Name: OverridesFlag, Values: []string{"TargetGroup=ExistsAndWarnIfChanges"}}
	entries := []journal.Entry{
		entryWith(journal.Begun, "", journal.BegunDetail{Direction: journal.Forward, Flags: []journal.Flag{overrides}}),
		entryWith(journal.Note, ResultDecisions, NewDecisionNote(Decisions{
			Kept:    []Decision{{Subject: "instance group nodes", Field: "spec.maxSize"}},
			GivenUp: []Decision{{Subject: cilium, Field: "data.mtu"}, {Subject: handler, Field: "a"}, {Subject: handler, Field: "b"}, {Subject: handler, Field: "c"}},
			Saved:   []SavedObject{{Object: cilium, Copy: "1"}},
		})),
	}
	if a := AccountOf(entries); a.HasEditsToRestore() || a.Lines(1)[2] != "Given up, but still in place, since no update has run: data.mtu of "+cilium+"; and 1 more in the report." {
		t.Errorf("before the first update, the account is %q", a.Lines(1))
	}

	entries = append(entries,
		entryWith(journal.Note, ResultDecisions, NewDecisionNote(Decisions{GivenUp: []Decision{{Subject: "SecurityGroupRule/ssh"}}})),
		entryWith(journal.Note, ResultClusterState, StateNote{State: UpdateIncomplete}),
		entryWith(journal.Begun, "", journal.BegunDetail{Direction: journal.Back}))
	want := []string{
		"Kept in the spec, also after a rollback: spec.maxSize of instance group nodes.",
		"Kept until your own next kops update: all resources of the type TargetGroup.",
		"Given up: data.mtu of " + cilium + "; 3 fields of " + handler + "; SecurityGroupRule/ssh.",
	}
	a := AccountOf(entries)
	if diff := cmp.Diff(want, a.Lines(3)); diff != "" || !a.HasEditsToRestore() {
		t.Errorf("the account differs (-want +got):\n%s", diff)
	}
}

func TestACopyIsListedAgainIfAnotherHasFollowedIt(t *testing.T) {
	first, second := SavedObject{Object: "ConfigMap/a", Copy: "1"}, SavedObject{Object: "ConfigMap/a", Copy: "2"}
	again := Decisions{Saved: []SavedObject{first}}

	if added := again.Without(again); !added.IsZero() {
		t.Errorf("the same copy adds %v", added)
	}
	if added := again.Without(Decisions{Saved: []SavedObject{first, second}}); added.IsZero() {
		t.Error("the account would end with a copy that is outdated")
	}
}
