// Package enrol gives nodes their identity. It has the cluster's certificate authority, the one-time tokens that admit
// a new worker, the HTTPS exchange of a token and a key for a certificate, and the files in which a node keeps and
// renews the result.
//
// It is not a general CA: it issues node certificates for one cluster, has no intermediates and publishes no CRL. It
// opens no listener; the node daemon does, and mounts [Server] on one. It grants no permissions: a certificate
// identifies a node (package identity), and its verifier decides what that node may do.
//   - A certificate is only issued for a key whose owner proved possession of it.
//   - Enrollment only yields workers of this cluster; control-plane certificates are issued where the CA's key is.
//   - A token admits one key. A repeated request with the same key is granted again, so a lost response never strands a
//     worker.
//   - A private key is on stable storage before its certificate is requested.
//   - A client trusts only the cluster's CA, known by file or by pin: neither the system's roots nor DNS can replace
//     it.
//   - Secrets appear in no error, log line or response.
package enrol
