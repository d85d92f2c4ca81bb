package audit

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

const (
	calico      = "networking: {calico: {}}"
	adminPolicy = "AdminNetworkPolicy/seal-payments"
)

// withAdminPolicy gives the cluster Calico and a policy that kOps 1.36.3 would end.
func withAdminPolicy(t *testing.T) change {
	return both(withFields(t, calico), func(in *Input) {
		in.Version, in.KopsVersion = "1.35.1", "1.36.3"
		in.Inspection.AdminPolicies = AdminPolicies{IsRead: true, Unconverted: []string{adminPolicy}}
	})
}

func TestAnAdminPolicyBlocksTheFirstKopsThatEndsIt(t *testing.T) {
	for name, tt := range map[string]struct {
		mode             change
		fields           string
		last, next, want string
		toKops           kops.Release
	}{
		"1.36.3":                     {gossiping, calico, "1.35.1", "1.36.3", "to-hybrid", 0},
		"an unknown later patch":     {gossiping, calico, "1.35.1", "1.36.99", "to-hybrid", 0},
		"1.36.2":                     {gossiping, calico, "1.35.1", "1.36.2", "kops-1.37", 0},
		"straight to 1.37":           {gossiping, calico, "1.35.1", "1.37.0", "to-hybrid", kops.Release137},
		"hybrid by 1.36.2":           {hybrid, calico, "1.36.2", "1.36.3", "to-none", 0},
		"hybrid by 1.36.3":           {hybrid, calico, "1.36.3", "1.36.3", "", 0},
		"migrated":                   {both(), calico, "1.36.2", "", "kops-1.37", 0},
		"migrated, and then to 1.37": {both(), calico, "1.36.2", "1.37.0", "to-none", kops.Release137},
		"migrated by 1.36.3":         {both(), calico, "1.36.3", "1.37.0", "", kops.Release137},
		"pinned to the old Calico":   {gossiping, "networking: {calico: {version: v3.31.3}}", "1.35.1", "1.36.3", "to-hybrid", 0},
		"pinned to the new Calico":   {gossiping, "networking: {calico: {version: v3.32.0}}", "1.35.1", "1.36.3", "", 0},
		"another CNI":                {gossiping, "networking: {kindnet: {}}", "1.35.1", "1.36.3", "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			in := healthy()
			both(withAdminPolicy(t), tt.mode, withFields(t, tt.fields))(&in)
			in.Version, in.KopsVersion, in.ToKops = tt.last, tt.next, tt.toKops

			r := Run(in, nil)
			if f, _ := lists.Find(r.Findings, func(f Finding) bool { return f.ID == adminPolicyDropped }); string(f.Blocks) != tt.want {
				t.Errorf("the policy blocks %q, want %q", f.Blocks, tt.want)
			}

			blockers := strings.Join(ReadyFor(in, r, kops.Release137).Blockers, "\n")
			if strings.Contains(blockers, adminPolicy) != (tt.want != "") {
				t.Errorf("the blockers of kOps 1.37 are %q", blockers)
			}
		})
	}
}

func TestAnAdminPolicyCanBeGivenUp(t *testing.T) {
	in := healthy()
	both(gossiping, withAdminPolicy(t))(&in)

	r := Run(in, []Acceptance{{ID: adminPolicyDropped, Subject: adminPolicy, Reason: "unused", Until: in.Now.Add(48 * time.Hour)}})
	if got := Summaries(r.Blockers(), "") + strings.Join(ReadyFor(in, r, kops.Release137).Blockers, ""); strings.Contains(got, adminPolicyDropped) {
		t.Errorf("it still blocks: %s", got)
	}
}

func TestUnreadAdminPoliciesAreNamedOnlyIfTheyWouldEnd(t *testing.T) {
	for version, want := range map[string]bool{"1.36.2": false, "1.36.3": true} {
		in := healthy()
		both(gossiping, withAdminPolicy(t))(&in)
		in.KopsVersion, in.Inspection.AdminPolicies = version, AdminPolicies{Denial: "forbidden"}

		r := Run(in, nil)
		if got := strings.Join(in.SkippedChecks(), "\n"); strings.Contains(got, "AdminNetworkPolicies") != want || len(r.Denied) > 0 {
			t.Errorf("with kOps %s: skipped %q, denied %q", version, got, r.Denied)
		}
		if got := strings.Join(ReadyFor(in, r, kops.Release137).NotChecked, "\n"); !strings.Contains(got, "AdminNetworkPolicies") {
			t.Errorf("with kOps %s, the answer for kOps 1.37 has not checked only %q", version, got)
		}
	}
}
