package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/testing/fdtest"
)

func TestAPinThatCouldNotBeReadOnceIsReadAgain(t *testing.T) {
	a := newAwaiting(t)
	was := a.load()
	pins := pinReader{file: filepath.Join(a.dir, "node.yaml")}
	next := a.load("0001", "0002").CAPin
	var got string
	fdtest.Without(t, func() { got = pins.read(was) })
	if got != was.CAPin {
		t.Fatalf("without a descriptor the pin is %s, want %s", got, was.CAPin)
	}
	if got := pins.read(was); got != next {
		t.Errorf("with descriptors again the pin is %s, want %s", got, next)
	}
}

func TestRenewalThatCouldNotBeginBeginsLater(t *testing.T) {
	e := newEnrolment(t)
	enrolled, a := e.worker(t)
	enrolled.ensureIdentity(t.Context())
	creds, _ := enrolled.identity.get()
	n := &Node{cfg: enrolled.cfg, conditions: enrolled.conditions}
	n.cfg.CAPin, n.cfg.CA = enrol.PinOf(e.ca.Certificate).String(), filepath.Join(a.dir, "later.crt")
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go n.keepRenewed(ctx, creds)
		synctest.Wait()
		if got := strings.Join(n.conditions.list(), "\n"); !strings.Contains(got, "certificate renewal") {
			t.Fatalf("without the CA's file the conditions are %q", got)
		}
		if err := os.WriteFile(n.cfg.CA, e.ca.PEM(), 0o644); err != nil {
			t.Fatal(err)
		}
		time.Sleep(identityPollInterval + time.Second)
		if got := n.conditions.list(); len(got) > 0 {
			t.Errorf("with it they are %q", got)
		}
	})
}
