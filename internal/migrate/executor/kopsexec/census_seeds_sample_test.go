//go:build !full

package kopsexec_test

// calicoWorkers makes a rollout last longer than a cluster may fail validation.
const calicoWorkers = 25
