package enrol

import (
	"crypto"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/disk/secretfile"
	"github.com/muster-dev/muster/internal/node/identity"
)

// LedgerFile is the file name of a control-plane node's [Ledger], in the directory of its tokens.
const LedgerFile = "certificates.json"

// ErrRevoked says that a certificate is refused though it has not expired.
var ErrRevoked = errors.New("certificate has been revoked")

// A Ledger is a control-plane node's record of workers' certificates: which are revoked, and with which key each was
// renewed. It is a JSON file of mode 0600, which several processes of one machine may share. Each control-plane node
// has its own; [Revocations] exchanges the revocations. The zero value records nothing. Safe for concurrent use.
type Ledger struct {
	// Path is the file. It need not exist; its directory must.
	Path string

	mu     sync.Mutex
	stat   fs.FileInfo // of the file when it was read; guarded by mu
	cached ledgerFile  // guarded by mu
}

// A Revocation revokes a node's certificates that stem from an enrollment up to a time, however often they were
// renewed.
type Revocation struct {
	Node   string    `json:"node"`
	Until  time.Time `json:"until"`
	Reason string    `json:"reason"`
}

// renewal records the key with which a certificate was renewed.
type renewal struct {
	KeyHash string    `json:"keyHash"` // SHA-256, hexadecimal
	Expires time.Time `json:"expires"` // of the certificate that was renewed
}

// ledgerFile is the file's contents. Version is raised when older programs can no longer read it.
type ledgerFile struct {
	Version int                `json:"version"`
	Refused []Revocation       `json:"refused,omitempty"`
	Renewed map[string]renewal `json:"renewed,omitempty"` // by serial number
}

// revocationRetention is how long a revocation can matter: a certificate that another control-plane node renewed just
// before it lives for a year.
const revocationRetention = 2 * DefaultLifetime

// Revoke records on disk that the certificates of worker r.Node are revoked, if it enrolled no later than r.Until.
func (l *Ledger) Revoke(r Revocation) error {
	err := l.update(func(f *ledgerFile) { f.addRevocation(r) })
	if err != nil {
		return fmt.Errorf("revoke the certificates of %s: %w", r.Node, err)
	}
	return nil
}

// Merge stores another control-plane node's certificate revocations, where they are later than those known here.
func (l *Ledger) Merge(refusals []Revocation) error {
	return l.update(func(f *ledgerFile) {
		for _, r := range newerThan(refusals, f.Refused) {
			f.addRevocation(r)
		}
	})
}

func (f *ledgerFile) addRevocation(r Revocation) {
	f.Refused = slices.DeleteFunc(f.Refused, func(o Revocation) bool { return o.Node == r.Node && !o.Until.After(r.Until) })
	f.Refused = append(f.Refused, r)
}

// Revocations returns all revocations, oldest first.
func (l *Ledger) Revocations() ([]Revocation, error) {
	f, err := l.load()
	if err != nil {
		return nil, err
	}
	all := slices.Clone(f.Refused)
	slices.SortStableFunc(all, func(a, b Revocation) int { return a.Until.Compare(b.Until) })
	return all, nil
}

// Check returns an error that wraps ErrRevoked if the certificate of id is revoked. While the file cannot be read, the
// last contents apply, or none: rejecting all would cut off every worker. [Ledger.Revocations] returns the read error.
func (l *Ledger) Check(id identity.Identity, cert *x509.Certificate) error {
	if l == nil || l.Path == "" {
		return nil
	}
	f, _ := l.load()
	return f.checkNotRevoked(id, cert)
}

func (f *ledgerFile) checkNotRevoked(id identity.Identity, cert *x509.Certificate) error {
	for _, r := range f.Refused {
		if r.Node == id.Node && id.Role == identity.Worker && !enrolledAt(cert).After(r.Until) {
			return fmt.Errorf("%w: %s; enroll %s with a new token", ErrRevoked, r.Reason, id.Node)
		}
	}
	return nil
}

// errRenewalTooEarly rejects a renewal long before it is due. Nodes renew at two thirds of a certificate's life; a
// thief would renew at once, to get a fresh year before the theft is noticed.
var errRenewalTooEarly = errors.New("a certificate cannot be renewed before half of its lifetime has passed")

// recordRenewal records that a certificate is being renewed for a key. A certificate has one successor: if a second key
// asks, two parties have the certificate, the node cannot be identified, and both are revoked. The same key may ask
// again, since the response may have been lost.
func (l *Ledger) recordRenewal(id identity.Identity, cert *x509.Certificate, key crypto.PublicKey, now time.Time) error {
	if l == nil || l.Path == "" {
		return nil
	}
	if now.Before(cert.NotBefore.Add(cert.NotAfter.Sub(cert.NotBefore) / 2)) {
		return errRenewalTooEarly
	}
	hash, err := keyHash(key)
	if err != nil {
		return err
	}
	var refused error
	changed := l.update(func(f *ledgerFile) {
		if refused = f.checkNotRevoked(id, cert); refused != nil {
			return
		}
		serial, asks := cert.SerialNumber.Text(16), hex.EncodeToString(hash[:])
		if was, ok := f.Renewed[serial]; ok && was.KeyHash != asks {
			f.addRevocation(Revocation{Node: id.Node, Until: now.UTC(), Reason: "the certificate of " + id.Node + " was renewed with two different keys, so it was stolen or cloned"})
			refused = f.checkNotRevoked(id, cert)
			return
		}
		if f.Renewed == nil {
			f.Renewed = make(map[string]renewal)
		}
		f.Renewed[serial] = renewal{asks, cert.NotAfter.UTC()}
		for s, r := range f.Renewed {
			if now.Sub(r.Expires) > keepExpired {
				delete(f.Renewed, s)
			}
		}
		f.Refused = slices.DeleteFunc(f.Refused, func(r Revocation) bool { return now.Sub(r.Until) > revocationRetention })
	})
	return errors.Join(refused, changed)
}

// load returns the revocations and renewals on disk, which the caller must not change; with an error, those read last.
func (l *Ledger) load() (ledgerFile, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stat, err := os.Stat(l.Path)
	if errors.Is(err, fs.ErrNotExist) {
		l.cached, l.stat = ledgerFile{}, nil
		return l.cached, nil
	}
	if err != nil || l.stat != nil && sameFile(stat, l.stat) {
		return l.cached, err
	}
	f, err := readLedger(l.Path)
	if err == nil {
		l.cached, l.stat = *f, stat
	}
	return l.cached, err
}

// readLedger reads the file of revoked and renewed worker certificates. A missing file counts as empty.
func readLedger(path string) (*ledgerFile, error) {
	data, err := secretfile.Read(path, maxSecretFile)
	if errors.Is(err, fs.ErrNotExist) {
		return &ledgerFile{Version: 1}, nil
	}
	if err != nil {
		return nil, err
	}
	var f ledgerFile
	if err := json.Unmarshal(data, &f); err != nil {
		return nil, fmt.Errorf("%s: %w; remove the file, and revoke the revoked workers again", path, err)
	}
	if f.Version != 1 {
		return nil, fmt.Errorf("%s: version %d; this release supports only 1", path, f.Version)
	}
	return &f, nil
}

// update applies fn to the revocations and renewals on disk, under the file's lock, and writes them back.
func (l *Ledger) update(fn func(*ledgerFile)) error {
	unlock, err := lockFile(l.Path)
	if err != nil {
		return err
	}
	defer unlock()
	f, err := readLedger(l.Path)
	if err != nil {
		return err
	}
	fn(f)
	data, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(l.Path, append(data, '\n'), 0o600)
}

// A worker's serial number encodes when the node enrolled, and each renewal preserves that, so that a stolen
// certificate can be revoked with all its renewals. Serial numbers of other certificates are shorter.
const (
	serialLen         = 8
	enrolledSerialLen = 12
	enrolledMark      = 1
)

// serialOf builds a certificate serial number from random and the node's enrollment time, zero if it does not enroll.
func serialOf(random []byte, enrolled time.Time) *big.Int {
	if enrolled.IsZero() {
		random = random[:serialLen]
		random[0] &= 0x7f
		return new(big.Int).SetBytes(random)
	}
	seconds := uint32(enrolled.Unix())
	random[0] = enrolledMark
	for i := range 4 {
		random[1+i] = byte(seconds >> (24 - 8*i))
	}
	return new(big.Int).SetBytes(random)
}

// enrolledAt returns when the node with a worker's certificate enrolled. For an older certificate, whose serial number
// does not encode it, that is the time of issue.
func enrolledAt(cert *x509.Certificate) time.Time {
	b := cert.SerialNumber.Bytes()
	if len(b) != enrolledSerialLen || b[0] != enrolledMark {
		return cert.NotBefore.Add(backdate)
	}
	return time.Unix(int64(b[1])<<24|int64(b[2])<<16|int64(b[3])<<8|int64(b[4]), 0)
}
