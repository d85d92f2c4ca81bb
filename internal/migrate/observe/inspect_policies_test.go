package observe_test

import (
	"strings"
	"testing"
)

func TestTheAdminPoliciesThatLackAReplacementAreRead(t *testing.T) {
	const (
		admin, baseline, cluster = "adminnetworkpolicies", "baselineadminnetworkpolicies", "clusternetworkpolicies"

		denies = `{"metadata": {"name": "default"}, "spec": {"ingress": [{"action": "Deny"}]}}`
	)
	replacement := func(tier string) string {
		return `{"metadata": {"name": "default"}, "spec": {"tier": "` + tier + `", "egress": [{"action": "Deny"}]}}`
	}

	for name, tt := range map[string]struct {
		objects      map[string]string
		denied, want string
	}{
		"none":             {},
		"both kinds":       {objects: map[string]string{admin: denies, baseline: denies}, want: "AdminNetworkPolicy/default BaselineAdminNetworkPolicy/default"},
		"without a rule":   {objects: map[string]string{admin: `{"metadata": {"name": "empty"}, "spec": {"priority": 1}}`}},
		"replaced":         {objects: map[string]string{admin: denies, cluster: replacement("Admin")}},
		"in another tier":  {objects: map[string]string{baseline: denies, cluster: replacement("Admin")}, want: "BaselineAdminNetworkPolicy/default"},
		"denied":           {denied: admin},
		"partly permitted": {objects: map[string]string{admin: denies}, denied: baseline, want: "AdminNetworkPolicy/default"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiveCluster(t, "cilium: {etcdManaged: false}", "calico: {}")
			l.denied = tt.denied

			found := touchedCluster{liveCluster: l, objects: tt.objects}.input(t).Inspection
			got, isDenied := found.AdminPolicies, tt.denied != ""
			if strings.Join(got.Unconverted, " ") != tt.want || got.IsRead == isDenied || (got.Denial != "") != isDenied || len(found.Denied) > 0 {
				t.Errorf("got %+v and the refusals %v; want %q", got, found.Denied, tt.want)
			}
		})
	}
}

func TestTheLabelOfTheControlPlaneShowsTheFlagAPIServerNodes(t *testing.T) {
	const role, label = "role: Master,", `{node-role.kubernetes.io/api-server: ""}`

	for name, tt := range map[string]struct {
		inSpec, applied string
		want            bool
	}{
		"without the flag":    {"{}", `{node-role.kubernetes.io/control-plane: ""}`, false},
		"with the flag":       {"{}", label, true},
		"a label of the spec": {label, label, false},
	} {
		l := newLiveCluster(t, role, role+" nodeLabels: "+tt.inSpec+",")
		l.put(t, "igconfig/control-plane/masters/nodeupconfig.yaml", "KubeletConfig: {nodeLabels: "+tt.applied+"}\n")

		if got := (touchedCluster{liveCluster: l}).input(t).Inspection.HasAPIServerNodesFlag; got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
