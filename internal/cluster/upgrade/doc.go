// Package upgrade knows what a newer release of kOps does to a cluster, apart from DNS: which specs it refuses, which operating
// systems it cannot boot, and through which releases an old cluster has to go.
//
// It runs no kops and does no I/O. Each fact has its source in kOps's repository.
package upgrade
