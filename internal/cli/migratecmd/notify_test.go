package migratecmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestANotificationsCommandIsRememberedOnThisMachineOnly(t *testing.T) {
	newMachine(t)
	h, _ := startedWith(t, "--notify=true sesame")
	if stored, err := json.Marshal(h.Starts); err != nil || strings.Contains(string(stored), "sesame") {
		t.Errorf("the journal has %s, %v", stored, err)
	}

	for _, d := range []journal.Direction{journal.Forward, journal.Back} {
		o, _, printed, err := start(t, h, d)
		if err != nil || o.flags.notify != "true sesame" || !strings.Contains(printed, "--notify (true, in /") {
			t.Errorf("%s: --notify %q, printed %q, %v", d, o.flags.notify, printed, err)
		}
	}
	if o, _, _, err := start(t, h, journal.Forward, "--notify="); err != nil || o.flags.notify != "" {
		t.Errorf("an empty flag has left %q, %v", o.flags.notify, err)
	}

	newMachine(t)
	h.Starts[0].Flags[0].Values = []string{"false"}
	if o, _, printed, err := start(t, h, journal.Forward); err != nil || o.flags.notify != "" || !strings.Contains(printed, "pass it again") {
		t.Errorf("another machine has --notify %q, printed %q, %v; want only a warning", o.flags.notify, printed, err)
	}
}

func TestARollbackSaysThatItLacksTheMigrationsCommands(t *testing.T) {
	newMachine(t)
	h, _ := startedWith(t, "--gate-exec=db=true")
	if _, gates, printed, err := start(t, h, journal.Back); err != nil || len(gates) > 0 || !strings.Contains(printed, "does not apply to its rollback") {
		t.Errorf("%d checks, printed %q, %v", len(gates), printed, err)
	}
}
