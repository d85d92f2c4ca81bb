package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestAMigrationStartsOnlyIfItCanTellThatNodesJoin(t *testing.T) {
	const (
		allowAll  = `{"Effect":"Allow","Action":"*","Resource":"*"`
		denyKMS   = `{"Effect":"Deny","Action":"kms:*","Resource":"*"`
		condition = `,"Condition":{"StringEquals":{"aws:SourceVpc":"vpc-1"}}`
	)
	attach := func(p cloud.AttachedPolicy) change {
		p.Name = "platform"
		return func(in *Input) {
			in.Cloud.Roles[1].Managed, in.Cloud.Roles[1].Attached = []string{p.Name}, []cloud.AttachedPolicy{p}
		}
	}
	with := func(statement string) change {
		return attach(cloud.AttachedPolicy{Document: `{"Version":"2012-10-17","Statement":` + statement + `}}`})
	}
	denied := attach(cloud.AttachedPolicy{ReadError: "iam:GetPolicy: AccessDenied", Denied: true})
	throttled := attach(cloud.AttachedPolicy{ReadError: "iam:GetPolicy: throttled"})
	noInline := func(in *Input) { in.Cloud.Roles[1].Policies = nil }
	unread := func(what, subject string) change {
		return func(in *Input) { in.Cloud.Gaps = []cloud.Gap{{What: what, Subject: subject, Why: "AccessDenied"}} }
	}
	unknownRules := func(in *Input) { in.Cloud.Network = cloud.Network{Partial: true} }
	for name, tt := range map[string]struct {
		change change
		want   Joinable
		fix    string // of the blocker MU502
		unread bool
		denied bool
	}{
		"a managed policy allows all":          {change: both(noInline, with(allowAll)), want: Joins},
		"it allows too little":                 {change: both(noInline, with(`{"Effect":"Allow","Action":"s3:*","Resource":"*"`)), want: DoesNotJoin},
		"it denies what the inline one allows": {change: with(denyKMS), want: DoesNotJoin},
		"it is a guardrail":                    {change: with(denyKMS + condition), want: Joins},
		"it is unreadable, and not needed":     {change: denied, want: Joins},
		"it is unreadable":                     {change: both(noInline, throttled), want: Unknown, fix: "run the command again"},
		"reading it is not allowed":            {change: both(noInline, denied), want: Unknown, denied: true},
		"it allows under a condition":          {change: both(noInline, with(allowAll+condition)), want: Unknown, fix: "without a condition"},
		"the role is unreadable":               {change: both(noInline, unread(cloud.GapPermissions, workersRole)), want: Unknown, unread: true},
		"a rule has a prefix list":             {change: unknownRules, want: Unknown, fix: "prefix lists"},
		"the rules are unreadable":             {change: both(unknownRules, unread(cloud.GapNetwork, "")), want: Unknown, unread: true},
	} {
		t.Run(name, func(t *testing.T) {
			in := healthy()
			both(gossiping, tt.change)(&in)
			r := Run(in, nil)
			if got := r.Groups[1]; got.Joinable != tt.want {
				t.Fatalf("a new worker: %s (%s); want %s", got.Joinable, got.DecidingReason(), tt.want)
			}
			fix := ""
			for _, f := range r.Blockers() {
				if f.ID == joinUnknown {
					fix = f.Next
				}
			}
			if (fix == "") != (tt.fix == "") || !strings.Contains(fix, tt.fix) {
				t.Errorf("the blocker's fix is %q; want %q", fix, tt.fix)
			}
			if got := strings.Contains(strings.Join(r.Unread, "\n"), "AccessDenied"); got != tt.unread {
				t.Errorf("the failed reads are %q; want one: %t", r.Unread, tt.unread)
			}
			if got := CheckUpgrade(in, cluster.None).Denied; strings.Contains(strings.Join(got, "\n"), "muster iam operator-policy") != tt.denied {
				t.Errorf("the denied reads are %q; want one: %t", got, tt.denied)
			}
			if got := UnverifiableJoins(in); (len(got) > 0) != (tt.want == Unknown && !tt.denied) {
				t.Errorf("a plan's run is refused for %+v, where a new worker: %s", got, tt.want)
			}
		})
	}
}
