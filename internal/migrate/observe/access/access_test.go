package access

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/testing/accesstest"
)

var migration = Job{Changes: true, Cloud: cluster.AWS}

// A fakeAPI cannot tell for one resource.
type fakeAPI struct {
	roles   accesstest.Roles
	unknown string
}

func (f fakeAPI) IsAllowed(_ context.Context, a kube.Access) (bool, error) {
	if f.unknown != "" && a.Resource == f.unknown {
		return false, errors.New("the webhook does not answer")
	}
	return f.roles.Allows(a), nil
}

func (fakeAPI) User(context.Context) (string, error) { return "Ada L", nil }

func review(t *testing.T, j Job, manifests ...string) Missing {
	t.Helper()
	m, err := Review(t.Context(), fakeAPI{roles: accesstest.Parse(t, manifests...)}, j)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestTheRolesOfEachJobAllowItAndNoEscalation(t *testing.T) {
	for _, cloud := range cluster.Clouds() {
		for _, j := range []Job{{Cloud: cloud, Karpenter: true}, {Changes: true, Cloud: cloud, Karpenter: true, FloatingIPs: true}} {
			manifests := Roles(j, Subjects{Users: []string{"ada"}})
			if m := review(t, j, manifests); m.Lacks(Optional) {
				t.Errorf("%+v lacks:%s", j, m)
			}

			for _, role := range accesstest.Parse(t, manifests) {
				for _, rule := range role.Rules {
					isRead := !slices.ContainsFunc(rule.Verbs, func(verb string) bool { return verb != "get" && verb != "list" })
					readsAnySecret := slices.Contains(rule.Resources, "secrets") && len(rule.ResourceNames) == 0
					if !j.Changes && !isRead || readsAnySecret {
						t.Errorf("%+v allows %v", j, rule)
					}
				}
			}
			for _, word := range []string{`"escalate"`, `"bind"`, `"impersonate"`, "*"} {
				if strings.Contains(manifests, word) {
					t.Errorf("%+v has %s", j, word)
				}
			}
		}
	}
}

func TestADryRunMayListEachKindThatKopsPrunes(t *testing.T) {
	roles := accesstest.Parse(t, Roles(Job{}, Subjects{}))
	for apiVersion, kinds := range addons.PrunedKinds {
		group := strings.TrimSuffix(strings.TrimSuffix(apiVersion, "v1"), "/")
		for _, kind := range kinds {
			if !roles.Allows(kube.Access{Verb: "list", Group: group, Resource: strings.ToLower(kind) + "s"}) {
				t.Errorf("it may not list the kind %s", kind)
			}
		}
	}
}

func TestExactlyThePermissionsOfTheReleasedRolesAreRequired(t *testing.T) {
	if m := review(t, migration, accesstest.Released); m.Lacks(ToStart) {
		t.Errorf("the released roles lack:%s", m.Only(ToStart))
	}

	var required []Use
	for _, u := range migration.Uses() {
		if u.Need != Optional {
			required = append(required, u)
		}
	}
	requiredRoles := accesstest.Parse(t, role{"required", ""}.manifest(required), role{"required", kubeSystem}.manifest(required))

	for _, released := range accesstest.Parse(t, accesstest.Released) {
		for _, r := range released.Rules {
			rule := Rule{Verbs: r.Verbs, Group: strings.Join(r.APIGroups, ""), Namespace: released.Namespace, Names: r.ResourceNames}
			rule.Resources = slices.Concat(r.Resources, r.NonResourceURLs)
			for _, a := range rule.Requests() {
				if !requiredRoles.Allows(a) {
					t.Errorf("%+v is optional", a)
				}
			}
		}
	}
}

func TestWhoMayEscalateNeedsNotTheRulesOfDNSController(t *testing.T) {
	const want = `
  to label dns-controller's ClusterRole, which only a user with that role's permissions may do: `
	const command = "\n  To print the roles that allow this, run: muster iam operator-roles --changes --user 'Ada L'"
	if got := review(t, migration, accesstest.Narrow).String(); !strings.Contains(got, want) || !strings.HasSuffix(got, command) {
		t.Errorf("got %s\nwant %s, and the command", got, want)
	}

	const escalation = `kind: ClusterRole
rules: [{apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], resourceNames: ["kops:dns-controller"], verbs: [escalate, bind]}]
`
	if got := review(t, migration, accesstest.Narrow, escalation).String(); strings.Contains(got, want) {
		t.Errorf("with escalate and bind, it lacks:%s", got)
	}
}

func TestEachMissingPermissionIsNamedOnceAndWhatIsUnknownIsNot(t *testing.T) {
	m, err := Review(t.Context(), fakeAPI{unknown: "jobs"}, migration)
	if err == nil {
		t.Error("a review that has failed is not reported")
	}

	named := map[kube.Access]int{}
	for _, u := range m.Uses {
		for _, a := range u.Denied {
			named[a]++
		}
	}
	for _, u := range migration.Uses() {
		for _, a := range u.requests() {
			if isUnknown := a.Resource == "jobs"; isUnknown && named[a] != 0 || !isUnknown && named[a] != 1 {
				t.Errorf("%+v is named %d times", a, named[a])
			}
		}
	}

	if first := m.Uses[0].String(); first != "to drain nodes: patch on nodes; create on pods/eviction" {
		t.Errorf("the first line is %q", first)
	}
}
