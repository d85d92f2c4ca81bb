// Package kopsmemberlist implements a member of the gossip mesh that kOps's protokube runs on port 4000, TCP and UDP:
// hashicorp/memberlist carrying kOps's state, written from its specification alone.
//
// A [Node] is a member that can take protokube's place. Package visit reads a mesh over one TCP connection, without
// becoming a member of it.
//
// Membership, failure detection and the exchange of full states come from hashicorp/memberlist ("upstream"), which
// speaks that protocol unchanged. This package adds what kOps built around it: the payloads ([wire.Part]), the
// distribution of changes, and rejoining. Package legacy decides which records are accepted.
//
// This mesh is not for new clusters. kOps runs it without encryption and ignores the secret in its configuration;
// whoever reaches the port may write any record under any name. Package mesh/memberlist is Muster's own mesh.
//
// # Distribution of changes
//
// A writer sends its whole state, and kOps's members do not pass it on. So members that the writer does not reach get
// it in the next exchange of full states: in kOps a minute later, and in large meshes four. kOps gossips a state of up
// to 700 bytes as packets to a few random members, and sends larger ones to every member over TCP. Here
//
//   - a state of up to 700 bytes goes to every member at once, as one packet, and is gossiped as well, which makes up
//     for losses;
//   - a larger one goes over TCP to every member, sixteen at a time;
//   - a member that appears within ten seconds of a write is sent it too, because it may have fetched the state of a
//     member that did not have it yet;
//   - a member relays the changes that it receives, so a kOps member's write reaches all in a second once a Muster
//     member has it;
//   - only the newest state is queued. kOps queues up to 200 of them, each containing the previous one, and drops the
//     rest.
//
// # Rejoining
//
// Every ten seconds, members that failed or left in the last six hours and seeds that are not members are joined, so a
// partition heals whichever side dropped the other. Each is tried at once, and after that 32 of them a round. Seeds are
// queried again every hour, and every minute after an error or while there is no other member.
//
// kOps exits if no seed can be reached at its start. Here a node without members keeps trying, at first once a second.
//
// # Invariants
//
//   - A malformed message changes nothing and ends nothing.
//   - A value that was written before the mesh's state was received, and overridden by it, is written again with a
//     greater version.
//   - While querying seeds fails or returns none, the last good result is used.
package kopsmemberlist
