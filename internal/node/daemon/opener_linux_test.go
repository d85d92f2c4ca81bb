package daemon

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestAHostsFileThatWasOpenedTooLateIsNotTheOneThatIsWritten(t *testing.T) {
	ours, theirs, err := socketPair()
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close()
	defer theirs.Close()
	for _, text := range []string{"replaced since", "present"} {
		path := filepath.Join(t.TempDir(), "hosts")
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if err := syscall.Sendmsg(int(theirs.Fd()), []byte{'!'}, syscall.UnixRights(int(f.Fd())), nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	f, err := (&opener{conn: ours, pending: true}).open()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got, err := io.ReadAll(f); err != nil || string(got) != "present" {
		t.Errorf("the file is %q, %v", got, err)
	}
}
