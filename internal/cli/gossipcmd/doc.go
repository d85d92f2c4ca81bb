// Package gossipcmd has muster gossip: inspect, watch, publish and withdraw, on the two gossip meshes of kOps's
// protokube.
//
// It turns flags and a spec into addresses, protocols and secrets, and prints the results. Package gossip reads,
// evaluates, writes and republishes records, and refuses what is unsafe.
package gossipcmd
