package keyboard_test

import (
	"errors"
	"io"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/show/keyboard"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestTheFirstLineOfAPasteIsNoAnswer(t *testing.T) {
	user, tty := ptytest.Open(t, 80)
	paste := func() { io.WriteString(user, "yes\nkubectl get nodes\n") }

	line, err := keyboard.ReadLine(t.Context(), tty, keyboard.Prompt{Show: paste})

	if !errors.Is(err, keyboard.ErrPasted) {
		t.Errorf("got %q and %v, want %v", line, err, keyboard.ErrPasted)
	}
}
