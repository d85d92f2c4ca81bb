package observe_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

func (l *liveCluster) EtcdVolumes(context.Context) ([]cloud.EtcdVolume, error) {
	if l.denied == "volumes" {
		return nil, cloud.ErrDenied
	}
	return l.volumes, nil
}

func withEtcd(fields string) []string {
	return []string{"  cloudProvider:", "  etcdClusters: [{name: main, " + fields + "}]\n  cloudProvider:"}
}

func TestAnUpdateThatWouldReplaceEtcdsDataIsABlocker(t *testing.T) {
	const (
		control = "backups/etcd/main/control/"
		marker  = control + "etcd-cluster-created"
		restore = control + "2026-01-01T00:00:00Z-000000/_command.json"
		own     = "backups: {backupStore: 'memory://state/lyra.k8s.local/own/'}"
	)
	for name, tt := range map[string]struct {
		fields  string
		objects map[string]string
		want    string
	}{
		"healthy":                {objects: map[string]string{marker: "{}", control + "etcd-cluster-spec": "{}"}},
		"expired":                {want: "MU716: memory://state/lyra.k8s.local/" + marker + " is missing or empty"},
		"an empty marker":        {objects: map[string]string{marker: ""}, want: "is missing or empty"},
		"a queued restore":       {objects: map[string]string{marker: "{}", restore: "{}"}, want: restore + " is a queued restore"},
		"a moved backup store":   {fields: own, objects: map[string]string{marker: "{}"}, want: "own/control/etcd-cluster-created is missing"},
		"a store on other cloud": {fields: "backups: {backupStore: 'gs://other/main'}", want: "not checked: etcd-manager's control files of main"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiveCluster(t, withEtcd(tt.fields)...)
			for key, text := range tt.objects {
				l.put(t, key, text)
			}
			for _, to := range []cluster.DNSMode{cluster.Hybrid, cluster.None} {
				l.wantReport(t, to, []string{"MU716", "not checked: etcd-manager"}, tt.want)
			}
		})
	}
}

// withBuckets is a state store that opens other stores as a real one does.
type withBuckets struct{ store.Store }

func (withBuckets) OpenBucket(ctx context.Context, url string) (store.Store, error) {
	return open.Store(ctx, url, open.Config{})
}

func TestABackupStoreOutsideTheStateStoreIsRead(t *testing.T) {
	dir := t.TempDir()
	for url, want := range map[string]string{
		"file://" + dir:                         "MU716 file://" + dir + "/control/etcd-cluster-created is missing",
		"file://" + filepath.Join(dir, "other"): "unread: etcd-manager's control files of main",
	} {
		l := newLiveCluster(t, withEtcd("backups: {backupStore: '"+url+"'}")...)
		c, err := observe.ReadStore(t.Context(), withBuckets{l.store}, "lyra.k8s.local")
		if err == nil {
			err = c.Inspect(t.Context(), nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		r := audit.Run(c.Audit(), nil)
		if got := audit.Summaries(r.Blockers(), c.Spec.Name) + "\nunread: " + strings.Join(r.Unread, "\nunread: "); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestASpareEtcdVolumeIsABlocker(t *testing.T) {
	subjects := []string{"MU717", "not checked: etcd volumes"}
	l := newLiveCluster(t, withEtcd("etcdMembers: [{name: a, instanceGroup: masters}]")...)
	l.wantReport(t, cluster.None, subjects, "MU717: no volume has the tags of member a")
	l.volumes = []cloud.EtcdVolume{{ID: "vol-1", Etcd: "main", Member: "a", Instance: "i-masters"}}
	l.wantReport(t, cluster.None, subjects, "")
	l.volumes = append(l.volumes, cloud.EtcdVolume{ID: "vol-2", Etcd: "main", Member: "a"})
	l.wantReport(t, cluster.None, subjects, "MU717: member a of etcd cluster main has 2 volumes")
	l.denied = "volumes"
	l.wantReport(t, cluster.None, subjects, "not checked: etcd volumes: denied")
	l.put(t, "kops-version.txt", "1.25.4")
	l.wantReport(t, cluster.None, subjects, "not checked: etcd volumes: Muster finds them by a tag that kOps 1.26 adds")
}
