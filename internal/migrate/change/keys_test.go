package change

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// The first is from kOps 1.36.3, for a state store with the former names of the keysets. The others have its format.
const (
	createsCA     = "Will create resources:\n  Keypair/kubernetes-ca\n  \tSubject             \tcn=kubernetes-ca\n  \tIssuer              \t\n  \tType                \tca\n"
	rewritesCA    = "Will modify resources:\n  Keypair/kubernetes-ca\n  \tLegacyFormat        \t true -> false\n"
	createsSecret = "Will create resources:\n  Secret/admin\n"
	createsVolume = "Will create resources:\n  EBSVolume/a.etcd-main.wren.k8s.local\n  \tSizeGB              \t20\n"
	nodeConfig    = "Will modify resources:\n  ManagedFile/nodeupconfig-cp-a\n  \tContents            \n"
	gains, loses  = "  \t                    \t+   ", "  \t                    \t-   "
)

func TestKeysThatTheNodesDoNotUseBlockAMigrationWhateverIsAccepted(t *testing.T) {
	for name, tt := range map[string]struct {
		preview, resource string
		onlyViaKops       bool
	}{
		"a new CA":         {preview: createsCA, resource: "Keypair/kubernetes-ca"},
		"a former name":    {preview: rewritesCA, resource: "Keypair/kubernetes-ca"},
		"a new secret":     {preview: createsSecret, resource: "Secret/admin"},
		"a new volume":     {preview: createsVolume, resource: "EBSVolume/a.etcd-main." + wren, onlyViaKops: true},
		"a promoted key":   {preview: nodeConfig + gains + "service-account: \"72\"\n" + loses + "service-account: \"71\"\n", resource: "Keypair/service-account"},
		"another etcd CA":  {preview: nodeConfig + gains + "etcd-peers-ca-main: \"72\"\n" + loses + "etcd-peers-ca-main: \"71\"\n", resource: "Keypair/etcd-peers-ca-main"},
		"a further ID":     {preview: nodeConfig + gains + "kubernetes-ca: \"71\"\n"},
		"another number":   {preview: nodeConfig + gains + "maxPods: \"72\"\n" + loses + "maxPods: \"71\"\n"},
		"a volume's label": {preview: "Will modify resources:\n  EBSVolume/a\n  \tTags                \t {a: b} -> {a: b, team: shop}\n"},
	} {
		for _, via := range []plan.Executor{plan.Kops, plan.Terraform} {
			t.Run(name+" via "+string(via), func(t *testing.T) {
				m := refusingKops{t: t}.migration()
				m.Plan.Problem.Via = via
				m.Kops.Start = func(_ context.Context, _ []string, out io.Writer) error { // the previous kOps lists nothing
					_, err := io.WriteString(out, tt.preview+"\nMust specify --yes to apply changes\n")
					return err
				}
				m.OldKops.Start = func(_ context.Context, _ []string, out io.Writer) error {
					_, err := io.WriteString(out, "No changes need to be applied\n")
					return err
				}
				for _, id := range []string{"MU733", "MU750", "MU753"} {
					m.Accepted = append(m.Accepted, audit.Acceptance{ID: id, Until: time.Now().Add(time.Hour)})
				}

				m.Input.Now, m.Input.Inspection.Previews = time.Now(), review(t, m).Found
				var blocked []string
				for _, f := range audit.Run(m.Input, m.Accepted).Findings {
					if f.ID == "MU733" && f.Accepted == nil && f.Blocks != audit.Nothing {
						blocked = append(blocked, f.Subject)
					}
				}

				want := tt.resource
				if tt.onlyViaKops && via == plan.Terraform { // whose saved plan is checked instead
					want = ""
				}
				if got := strings.Join(blocked, ", "); got != want {
					t.Errorf("got blockers for %q, want %q", got, want)
				}
			})
		}
	}
}
