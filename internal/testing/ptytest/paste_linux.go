package ptytest

import (
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Paste pastes text as xterm does: with carriage returns for its line feeds, and between marks if the command has asked for them.
func (s *Session) Paste(text string) {
	s.t.Helper()
	s.PasteSlowly(0, text)
}

// PasteSlowly is [Session.Paste] over a connection that delivers the text in pieces, with a pause between them.
func (s *Session) PasteSlowly(pause time.Duration, pieces ...string) {
	s.t.Helper()

	pieces = slices.Clone(pieces)
	if s.marksPastes() {
		pieces[0] = "\x1b[200~" + pieces[0]
		pieces[len(pieces)-1] += "\x1b[201~"
	}
	s.TypeSlowly(pause, pieces...)
}

// TypeSlowly sends pieces of text with a pause between them, as a terminal pastes them that cannot mark a paste.
func (s *Session) TypeSlowly(pause time.Duration, pieces ...string) {
	s.t.Helper()

	for i, piece := range pieces {
		if i > 0 {
			time.Sleep(pause)
		}
		s.Type(strings.ReplaceAll(piece, "\n", "\r"))
	}
}

func (s *Session) marksPastes() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.screen.marksPastes
}

// AwaitPasteMode waits until the command has asked the terminal to mark pastes.
func (s *Session) AwaitPasteMode() {
	s.t.Helper()
	s.await("the command has not asked for marks around pastes", s.marksPastes)
}

// WantDefaultModes waits until the terminal edits lines, echoes them, and marks no pastes, as a shell leaves it to a command.
func (s *Session) WantDefaultModes() {
	s.t.Helper()

	const flags = unix.ICANON | unix.ECHO | unix.ISIG
	s.await("the terminal's modes are not restored", func() bool {
		modes, err := unix.IoctlGetTermios(int(s.user.Fd()), unix.TCGETS)
		return err == nil && modes.Lflag&flags == flags && !s.marksPastes()
	})
}

func (s *Session) await(failure string, holds func() bool) {
	s.t.Helper()

	for deadline := time.Now().Add(screenTimeout); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("%s:\n%s", failure, s)
		}
	}
}
