package question

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestOnlyARecentBackupSparesTheQuestion(t *testing.T) {
	const name = "atlas.k8s.local"
	for _, tt := range []struct {
		name, etcd       string
		age              time.Duration // of the backup; 0 for none
		step             plan.StepID
		wantWhy, wantFix string
	}{
		{name: "recent", age: time.Minute, step: plan.StepRollControlPlane},
		{name: "another step", step: plan.StepScrub},
		{name: "none", step: plan.StepRollControlPlane, wantWhy: "main has no backup", wantFix: "logs -l k8s-app=etcd-manager-main"},
		{name: "old", age: 72 * time.Hour, step: plan.StepRollControlPlane, wantWhy: "is 3 days old", wantFix: "logs -l"},
		{
			name: "cannot be restored", etcd: ", version: 3.6.5, manager: {image: 'registry.test/etcd-manager:v3.0.20250917'}", age: time.Minute,
			step: plan.StepRollControlPlane, wantWhy: "can be restored", wantFix: "remove spec.etcdClusters",
		},
		{name: "elsewhere", etcd: ", backups: {backupStore: 'gs://other/main'}", step: plan.StepRollControlPlane, wantWhy: "could not be read", wantFix: "yourself"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := &mem.Store{}
			objects := map[string]string{"config": "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: " + name + "}\n" +
				"spec: {cloudProvider: aws, kubernetesVersion: 1.34.3, etcdClusters: [{name: events}, {name: main" + tt.etcd + "}]}\n"}
			for group, role := range map[string]string{"control-plane": "Master", "nodes": "Node"} {
				objects["instancegroup/"+group] = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: " + group + "}\nspec: {role: " + role + "}\n"
			}
			if tt.age > 0 {
				objects["backups/etcd/main/"+time.Now().Add(-tt.age).UTC().Format(time.RFC3339)+"-000001/_etcd_backup.meta"] = "{}"
			}
			for key, text := range objects {
				if _, err := st.Put(t.Context(), name+"/"+key, []byte(text), store.Any); err != nil {
					t.Fatal(err)
				}
			}
			why, fix := MissingBackup(t.Context(), st, plan.File{Problem: plan.Problem{Cluster: name}}, plan.Planned{ID: tt.step})
			if (why == "") != (tt.wantWhy == "") || !strings.Contains(why, tt.wantWhy) || !strings.Contains(fix, tt.wantFix) {
				t.Errorf("got %q and %q; want %q and %q", why, fix, tt.wantWhy, tt.wantFix)
			}
		})
	}
}
