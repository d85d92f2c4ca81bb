//go:build linux

package etcdmanager

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/muster-dev/muster/test/e2e/fake/cloudapi"
)

// A leader acts on the backup store's control files, while its own member has the lowest name of those that answer (pkg/controller/controller.go:210).
type leader struct {
	flags
	cloud *cloud
	self  string

	wanted    string            // the version in the spec
	followers map[string]status // that answered when wanted was read
	backedUp  time.Time
}

// reconcile creates a new cluster if the marker is missing. Otherwise it restarts at most one member.
func (l *leader) reconcile(ctx context.Context, members []string) error {
	statuses := map[string]status{}
	for _, member := range members {
		var s status
		if data, err := ask(ctx, http.MethodGet, l.address(member)); err == nil && json.Unmarshal(data, &s) == nil {
			statuses[member] = s
		}
	}
	answering := slices.Sorted(maps.Keys(statuses))
	if len(answering) == 0 || answering[0] != l.self {
		return nil
	}
	if err := l.cloud.createClusterIfUnmarked(ctx, func() error { return l.discardData(ctx, answering) }); err != nil {
		return err
	}
	// The spec is read only by a new leader (cmd/etcd-manager/main.go:265). A new leader is elected when a member answers that has not
	// acknowledged it (pkg/controller/controller.go:284).
	if slices.ContainsFunc(answering, func(member string) bool { _, known := l.followers[member]; return !known }) {
		wanted, err := l.cloud.wantedVersion(ctx)
		if err == nil {
			l.wanted, l.followers = wanted, statuses
		}
		return err
	}
	if err := l.backUp(ctx, statuses); err != nil {
		log.Print(err)
	}
	member := nextToRestart(statuses, len(members), l.wanted)
	if member == "" {
		return nil
	}
	log.Printf("changing member %s from %s to %s", member, statuses[member].Version, l.wanted)
	_, err := ask(ctx, http.MethodPost, l.address(member)+"?version="+l.wanted)
	return err
}

// isBackupDue is true when a process first leads, and then once in each interval. A backup takes a healthy member
// (pkg/controller/controller.go:569).
func (l *leader) isBackupDue(statuses map[string]status, now time.Time) (bool, error) {
	interval, err := time.ParseDuration(cmp.Or(l.flags["backup-interval"], "15m"))
	if err != nil {
		return false, err
	}

	hasHealthyMember := slices.ContainsFunc(slices.Collect(maps.Values(statuses)), func(s status) bool { return s.Healthy })
	return hasHealthyMember && now.Sub(l.backedUp) > interval, nil
}

// backUp writes the file by which a backup counts as complete (pkg/backup/vfs.go), and no data.
func (l *leader) backUp(ctx context.Context, statuses map[string]status) error {
	now := time.Now()
	if isDue, err := l.isBackupDue(statuses, now); !isDue {
		return err
	}

	err := l.cloud.WriteObject(ctx, l.cloud.backupStore()+"/"+now.UTC().Format(time.RFC3339)+"-000001/_etcd_backup.meta", "{}")
	if err == nil {
		l.backedUp = now
	}
	return err
}

func (l *leader) discardData(ctx context.Context, members []string) error {
	for _, member := range members {
		if _, err := ask(ctx, http.MethodDelete, l.address(member)); err != nil {
			return err
		}
	}
	return nil
}

// nextToRestart returns any member with another version than the wanted one, provided that all are healthy; otherwise ""
// (pkg/controller/upgrade.go:47 and 160).
func nextToRestart(statuses map[string]status, size int, wanted string) (next string) {
	if len(statuses) < size {
		return ""
	}
	for member, s := range statuses { // in random order, as the real one
		if !s.Healthy {
			return ""
		}
		if s.Version != wanted {
			next = member
		}
	}
	return next
}

func (l *leader) address(member string) string {
	return fmt.Sprintf("http://%s/", net.JoinHostPort(l.host(member), l.flags["grpc-port"]))
}

// ask sends a request without a body to a member or its etcd.
func ask(ctx context.Context, method, url string) ([]byte, error) {
	// The name may lead to another instance next time.
	data, _, err := cloudapi.Request{Method: method, URL: url, Header: http.Header{"Connection": {"close"}}}.Send(ctx)
	return data, err
}
