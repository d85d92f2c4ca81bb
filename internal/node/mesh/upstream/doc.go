// Package upstream complements hashicorp/memberlist for the gossip meshes built on it: its log lines become slog
// records ([LogWriter]), and a failure to listen is an error that callers can examine ([TryBind]).
//
// It is not a layer over memberlist; the meshes use that directly.
package upstream
