package gossip

import (
	"cmp"
	"net/netip"
	"time"
)

// Report is the result of inspecting a cluster's meshes. Its JSON form is an interface: fields are added, never
// renamed.
type Report struct {
	Cluster string `json:"cluster"`
	// Verdict is one line: the API addresses that gossiping nodes get.
	Verdict string `json:"verdict"`
	Meshes  []Mesh `json:"overlays"`
	// Asked are the peers that were read.
	Asked []VisitedPeer `json:"asked"`
	// Unreadable are the peers that could not be read.
	Unreadable []UnreadablePeer `json:"unread"`
	// Networks must contain accepted addresses; NetworksAssumed says that none were given and legacy.PrivateNetworks are
	// used.
	Networks        []netip.Prefix `json:"networks"`
	NetworksAssumed bool           `json:"networksAssumed"`
	Records         []Record       `json:"records"`
	Peers           []SeenPeer     `json:"peers"`
	Ties            []Tie          `json:"ties"`
	Differences     []Difference   `json:"differences"`
	Findings        []Finding      `json:"findings"`
}

// VisitedPeer is a peer that was read.
type VisitedPeer struct {
	Mesh    Mesh           `json:"overlay"`
	Address netip.AddrPort `json:"address"`
	Node    string         `json:"node"`
	Records int            `json:"records"`
	Peers   int            `json:"peers"`
}

// UnreadablePeer is a peer that could not be read.
type UnreadablePeer struct {
	Mesh    Mesh           `json:"overlay"`
	Address netip.AddrPort `json:"address"`
	Error   string         `json:"error"`
}

// Record is one record of a mesh, in the newest version among the peers read.
type Record struct {
	Mesh      Mesh     `json:"overlay"`
	Key       string   `json:"key"`
	Name      string   `json:"name"`
	Type      string   `json:"type"`
	Addresses []string `json:"addresses"` // as in the record, acceptable or not
	Value     string   `json:"value,omitempty"`
	// Version only increases; kOps uses Unix seconds. Written is the version as a time, absent if it cannot be one.
	Version   uint64     `json:"version"`
	Written   *time.Time `json:"written,omitempty"`
	Tombstone bool       `json:"tombstone,omitempty"`
	// Accepted says whether Muster would put it into a hosts file; Why says why not, or which part would be left out.
	Accepted bool   `json:"accepted"`
	Why      string `json:"why"`
	// PresentOn are the peers with this version and value, MissingOn those with another or none.
	PresentOn []string `json:"heldBy"`
	MissingOn []string `json:"missedBy,omitempty"`
}

// SeenPeer is a peer of a mesh.
type SeenPeer struct {
	Mesh     Mesh      `json:"overlay"`
	ID       string    `json:"id"`
	NickName string    `json:"nickname,omitempty"`
	Address  string    `json:"address,omitempty"`
	State    PeerState `json:"state"`
	// ConnectedTo are the nicknames of the peers that it claims to be connected to; kops-memberlist has no
	// connections.
	ConnectedTo []string `json:"connectedTo,omitempty"`
}

// Label returns the peer's display name.
func (p SeenPeer) Label() string {
	return cmp.Or(p.NickName, p.Address, p.ID)
}

// Tie is several values of one version: none replaces the others until the key is written again.
type Tie struct {
	Mesh    Mesh     `json:"overlay"`
	Key     string   `json:"key"`
	Version uint64   `json:"version"`
	Values  []string `json:"values"`
}

// Difference is a key with different values in the two meshes.
type Difference struct {
	Key        string `json:"key"`
	Weave      string `json:"weave"` // empty if withdrawn or missing
	Memberlist string `json:"kopsMemberlist"`
}

// Severity is how much a finding matters.
type Severity string

// The severities, worst first.
const (
	High   Severity = "high"   // nodes cannot reach the API, or anybody can cut them off from it
	Medium Severity = "medium" // something does not work as it should
	Info   Severity = "info"   // worth knowing
)

// Finding is a problem or peculiarity. Codes are stable; docs/daemons/gossip.md explains each.
type Finding struct {
	Code     string   `json:"code"`
	Severity Severity `json:"severity"`
	Mesh     Mesh     `json:"overlay,omitempty"`
	Text     string   `json:"text"`
}

// The codes of findings.
const (
	CodeNoAPI          = "no-api"
	CodeNoPassword     = "no-password"
	CodeNotEncrypted   = "not-encrypted"
	CodeForeignAddress = "foreign-address"
	CodeFuture         = "future-version"
	CodeUnbeatable     = "unbeatable-version"
	CodeTie            = "tied-version"
	CodeForeignName    = "foreign-name"
	CodeExtraName      = "other-name"
	CodeMalformed      = "malformed-key"
	CodeWithdrawn      = "withdrawn"
	CodeNoMarker       = "no-zone-marker"
	CodePeersDiffer    = "peers-differ"
	CodeMeshesDiffer   = "overlays-differ"
	CodeDeadPeer       = "dead-peer"
	CodeUnread         = "unread"
)
