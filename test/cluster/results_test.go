//go:build kops

package cluster

import (
	"bytes"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// runDNSAndBackups gives the cluster what a migration tests on its new nodes: CoreDNS, and backups of etcd. These are frequent, because the
// fake nodes have the real clock.
func (s *setup) runDNSAndBackups() {
	s.Helper()
	if err := s.booter.DeployCoreDNS(s.Context()); err != nil {
		s.Fatal(err)
	}

	s.deleteBackups()
	addInterval := func(spec []byte) ([]byte, error) {
		const retention = "      backupRetentionDays:"
		return bytes.ReplaceAll(spec, []byte(retention), []byte("      backupInterval: 5s\n"+retention)), nil
	}
	for _, key := range []string{store.Paths(s.name).Config(), store.Paths(s.name).CompletedSpec()} {
		if _, err := store.Edit(s.Context(), s.store, key, addInterval); err != nil {
			s.Fatal(err)
		}
	}

	for _, etcd := range []string{"main", "events"} {
		key := s.name + "/backups/etcd/" + etcd + "/" + time.Now().UTC().Format(time.RFC3339) + "-000001/_etcd_backup.meta"
		if _, err := s.store.Put(s.Context(), key, []byte("{}"), store.Any); err != nil {
			s.Fatal(err)
		}
	}
}

// wantResultsTested checks that the report has the tests of the new nodes.
func (s *setup) wantResultsTested() {
	s.Helper()
	s.wantOutput(fmt.Sprint(s.report()), "has resolved kubernetes.default.svc",
		"the new control plane has backed up etcd cluster main", "the new control plane has backed up etcd cluster events")
}
