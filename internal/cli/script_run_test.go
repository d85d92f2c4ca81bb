//go:build !race

package cli_test

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata/script",
		Setup: func(env *testscript.Env) error {
			// A lab's directory has a short path, which a test's has not.
			short, err := os.MkdirTemp("/tmp", "m")
			if err != nil {
				return err
			}
			env.Defer(func() { os.RemoveAll(short) })
			env.Setenv("SHORT", short)
			self, err := os.Executable()
			if err != nil {
				return err
			}
			env.Setenv("SELF", self)
			env.Setenv("GOGC", os.Getenv("GOGC")) // make raises it, to save CPU time
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits":       exits,
			"refuses":     refuses,
			"unwritable":  unwritable,
			"unread":      closedOutput,
			"holds":       dirContains,
			"mesh":        mesh,
			"members":     members,
			"apiserver":   apiserver,
			"serves":      serves,
			"replaces":    replaces,
			"migrated":    migrated,
			"stopped":     stopped,
			"locked":      locked,
			"tampered":    tampered,
			"signingkeys": signingkeys,
			"waves":       waves,
		},
	})
}
