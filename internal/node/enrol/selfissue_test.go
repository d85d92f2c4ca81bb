package enrol

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestAControlPlaneNodeThatWasOffForAYearComesBackWhereTheKeyIs(t *testing.T) {
	n := newCluster(t, "cp1")[0]
	dir := t.TempDir()
	o := serverNames(n.creds.Current().Leaf)
	o.Now, o.Lifetime = time.Now().Add(-time.Hour), time.Minute
	writeState(t, dir, n.ca, certFor(t, n.ca, controlPlane("cp1"), o))
	if _, err := LoadCredentials(dir, controlPlane("cp1"), nil); !errors.Is(err, ErrExpired) {
		t.Fatalf("before: %v, want an expired certificate", err)
	}
	if err := n.ca.ReissueExpired(dir, controlPlane("cp2")); err == nil || !strings.Contains(err.Error(), "belongs to muster://atlas.k8s.local/control-plane/cp1") {
		t.Errorf("another node takes the identity over: %v", err)
	}
	if err := testCA(t, time.Now(), 0).ReissueExpired(dir, controlPlane("cp1")); err == nil {
		t.Error("an authority readmits what it has not issued")
	}
	if err := n.ca.ReissueExpired(dir, controlPlane("cp1")); err != nil {
		t.Fatal(err)
	}
	creds, err := LoadCredentials(dir, controlPlane("cp1"), nil)
	if err != nil {
		t.Fatal(err)
	}
	leaf := creds.Current().Leaf
	if err := verifyServer(leaf, n.ca.Certificate, ServerName(testCluster)); err != nil || len(leaf.IPAddresses) != 1 {
		t.Errorf("it cannot serve any more: %v, addresses %v", err, leaf.IPAddresses)
	}
}

func TestWhereTheKeyIsRenewalNeedsNobodyAndNothingIsTooLate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newCluster(t, "cp1")[0]
		o := serverNames(n.creds.Current().Leaf)
		o.Lifetime = time.Hour
		writeState(t, string(n.creds.state), n.ca, certFor(t, n.ca, controlPlane("cp1"), o))
		n.creds.reloadNow()
		time.Sleep(2 * time.Hour) // asleep, and the certificate expired meanwhile
		stop := runRenewal(t, n.creds, n.ca)
		for range 3 {
			time.Sleep(300 * day)
			if left := time.Until(n.creds.Current().Leaf.NotAfter); left < 60*day {
				t.Fatalf("%s left of the certificate", left)
			}
		}
		if why := n.creds.RenewalError(); why != "" {
			t.Errorf("said to be overdue: %s", why)
		}
		stop()
	})
}
