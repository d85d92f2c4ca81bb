package takeover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"testing"

	"github.com/muster-dev/muster/internal/gossip/weave"
	"github.com/muster-dev/muster/internal/testing/systemdtest"
)

// A machine is a node with protokube's unit.
type machine struct{ *systemdtest.Machine }

// peerVariable makes the test binary act as the peer of a control-plane node, which has the records that dns-controller
// writes.
const peerVariable = "MUSTER_TEST_PEER"

// That peer also serves the file download at the address downloads.
const (
	download  = "/opt/download"
	downloads = "127.0.0.2:8080"
)

func TestMain(m *testing.M) {
	if os.Getenv(peerVariable) == "" {
		os.Exit(m.Run())
	}
	go http.ListenAndServe(downloads, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, download) }))
	n, err := weave.New(weave.Config{NodeName: "control-plane", Listen: netip.MustParseAddrPort(os.Getenv(peerVariable))})
	if err == nil {
		err = errors.Join(
			n.Publish("dns/local/A/"+apiName, "10.0.0.1,10.0.0.2"),
			n.Publish("dns/local/A/shop.atlas.k8s.local", "10.0.0.3"),
			n.Run(context.Background()))
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
