package enrol

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/node/identity"
)

// RevocationsPath is the URL path at which control-plane nodes exchange revocations. It takes POST.
const RevocationsPath = "/v1/revocations"

// revocationList is the body of the request, with all that the client has, and of the response, with what the client lacks.
type revocationList struct {
	APIVersion string       `json:"apiVersion"`
	Refused    []Revocation `json:"refused"`
}

// Revocations exchanges a control-plane node's revocations with other control-plane nodes. The latest revocation of each
// worker wins, so all ledgers converge in any order of exchanges. Safe for concurrent use.
type Revocations struct {
	// Ledger has the node's revocations. Required.
	Ledger *Ledger
	// Tokens is the store from which a revoked worker's tokens are removed, so that it cannot enroll again. Nil if the
	// node does not enroll workers.
	Tokens *TokenStore
	// Verifier authenticates clients. Required.
	Verifier identity.Verifier
	// Log gets a line for each revocation that the node learns. Required.
	Log *slog.Logger
}

// ServeHTTP stores the certificate revocations a peer sends and returns those it lacks. For control-plane nodes only.
func (r *Revocations) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	peer, err := RequireIdentity(req, r.Verifier, identity.ControlPlane)
	if err != nil {
		writeAPIError(w, &apiError{http.StatusForbidden, kindCertRefused, err.Error()})
		return
	}
	// It fails if the writer has no deadlines, as in a test without a network.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout))
	theirs, err := readRevocations(req.Body)
	if err != nil {
		writeAPIError(w, &apiError{http.StatusBadRequest, kindBadRequest, err.Error()})
		return
	}
	ours, err := r.Ledger.Revocations()
	if err != nil {
		writeAPIError(w, &apiError{http.StatusInternalServerError, kindInternal, "cannot read the list of revocations"})
		return
	}
	r.recordAndLog(theirs, peer.Node)
	writeJSON(w, http.StatusOK, revocationList{APIVersion, newerThan(ours, theirs)})
}

// Exchange sends the node's revocations to the control-plane node at addr, and records those that it answers with. The client
// must verify the cluster's [ServerName], which only control-plane nodes have.
func (r *Revocations) Exchange(ctx context.Context, client *http.Client, addr string) error {
	ours, err := r.Ledger.Revocations()
	if err != nil {
		return err
	}
	body, err := json.Marshal(revocationList{APIVersion, ours})
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+addr+RevocationsPath, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("exchange revocations with %s: status %d", addr, resp.StatusCode)
	}
	theirs, err := readRevocations(resp.Body)
	if err != nil {
		return fmt.Errorf("exchange revocations with %s: %w", addr, err)
	}
	r.recordAndLog(theirs, addr)
	return nil
}

func readRevocations(body io.Reader) ([]Revocation, error) {
	var list revocationList
	if err := json.NewDecoder(io.LimitReader(body, maxSecretFile)).Decode(&list); err != nil {
		return nil, fmt.Errorf("read revocations: %w", err)
	}
	if list.APIVersion != APIVersion {
		return nil, fmt.Errorf("read revocations: apiVersion is %.40q; want %q", list.APIVersion, APIVersion)
	}
	return list.Refused, nil
}

// recordAndLog records the revocations that are new to this node. What cannot be recorded is offered again at the next exchange.
func (r *Revocations) recordAndLog(received []Revocation, from string) {
	learned, err := r.storeNewRevocations(received, time.Now())
	if err != nil {
		r.Log.Error("cannot record revocations", "from", from, "err", err)
		return
	}
	for _, l := range learned {
		r.Log.Info("worker revoked by another control-plane node", "node", l.Node, "until", l.Until, "from", from)
	}
}

func (r *Revocations) storeNewRevocations(received []Revocation, now time.Time) (learned []Revocation, err error) {
	known, err := r.Ledger.Revocations()
	if err != nil {
		return nil, err
	}
	// A revocation from a clock that is far ahead would lock the worker out everywhere, new tokens included, so it is
	// ignored until its time.
	learned = slices.DeleteFunc(newerThan(received, known), func(l Revocation) bool {
		return !isDNSName(l.Node) || l.Until.After(now.Add(backdate)) || now.Sub(l.Until) > revocationRetention
	})
	if len(learned) == 0 {
		return nil, nil
	}
	// Tokens first: once the ledger has a revocation, it is not new any more.
	if r.Tokens != nil {
		if err := r.Tokens.revokeCovered(learned); err != nil {
			return nil, err
		}
	}
	return learned, r.Ledger.Merge(learned)
}

// newerThan returns the revocations in all whose cutoff time is later than that of any in known for the same node.
func newerThan(all, known []Revocation) (newer []Revocation) {
	latest := latestRevocationByNode(known)
	for _, r := range all {
		if r.Until.After(latest[r.Node]) {
			newer = append(newer, r)
		}
	}
	return newer
}

func latestRevocationByNode(refusals []Revocation) map[string]time.Time {
	latest := make(map[string]time.Time, len(refusals))
	for _, r := range refusals {
		if r.Until.After(latest[r.Node]) {
			latest[r.Node] = r.Until
		}
	}
	return latest
}
