package preview

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// OfPlan has kOps preview the spec c as a plan will leave it. objection is the result of [CheckLimitedUpdates] for a plan via kOps.
func OfPlan(ctx context.Context, kops *kopsbin.Kops, st store.Store, pl plan.Plan, c *cluster.Cluster) (changes []Resource, objection string, err error) {
	r := Request{Store: st, Cluster: pl.Problem.Cluster, Edits: EditsOf(pl, c)}
	if changes, err = Run(ctx, kops, r); err == nil && pl.Problem.Via == plan.Kops {
		objection, err = CheckLimitedUpdates(ctx, kops, r, pl, changes)
	}
	return changes, objection, err
}

// CheckLimitedUpdates previews each update of a plan that is limited to some instance groups, and compares it with the preview of
// the unlimited update. kOps computes some settings of the whole cluster from the groups that it is given, and the plan skips only
// those that are known. It returns what else a limited update would do, and what the operator can do about it; "" if nothing.
func CheckLimitedUpdates(ctx context.Context, kops *kopsbin.Kops, r Request, pl plan.Plan, unlimited []Resource) (problem string, _ error) {
	hybrid := shell.Target{Name: r.Cluster, State: r.Store.URL()}.Muster("plan cluster").Add("--to hybrid")
	for _, s := range pl.Steps {
		for _, u := range pl.Problem.Updates(s.ID) {
			if u.Roles == "" {
				continue
			}
			r.Flags = u.Flags()
			limited, err := Run(ctx, kops, r)
			would, fix := "", fmt.Sprintf("migrate in two stages, which need no such update: first %s, then --to none", hybrid)
			switch refused, isRefused := errors.AsType[*RefusedError](err); {
			case isRefused && strings.Contains(refused.Reason, "detaching subnets"):
				would, fix = "fail to move the NLB to other subnets", "list the NLB's subnets in spec.api.loadBalancer.subnets, apply that with your current kOps, and plan again"
			case isRefused:
				would = "fail (" + refused.Reason + ")"
			case err != nil:
				return "", err
			default:
				would = Describe(Beyond(limited, unlimited))
			}
			if would != "" {
				return fmt.Sprintf("with --instance-group-roles=%s, as in step %d, kOps would %s, unlike an update of all instance groups; %s", u.Roles, s.Number, would, fix), nil
			}
		}
	}
	return "", nil
}

// Beyond returns what one preview would change and another would not, or would change in another way. Each resource of the result
// has only such fields.
func Beyond(resources, others []Resource) (beyond []Resource) {
	fields := map[[3]string][]field{}
	for _, r := range others {
		fields[r.key()] = r.fields
	}
	for _, r := range resources {
		theirs, listed := fields[r.key()]
		r.fields = slices.DeleteFunc(slices.Clone(r.fields), func(f field) bool { return slices.ContainsFunc(theirs, f.equal) })
		if !listed || len(r.fields) > 0 {
			beyond = append(beyond, r)
		}
	}
	return beyond
}

func (r Resource) key() [3]string { return [3]string{string(r.Action), r.Type, r.Name} }

func (f field) equal(g field) bool {
	return f.name == g.name && slices.Equal(f.sortedValue(), g.sortedValue()) && maps.Equal(f.netLines(), g.netLines())
}

// sortedValue returns the words of the old and of the new value, each sorted: kOps prints a map, such as the tags, in random order.
func (f field) sortedValue() (words []string) {
	for value := range strings.SplitSeq(f.value, " -> ") {
		own := strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune("{}[], ", r) })
		slices.Sort(own)
		words = append(append(words, own...), "->")
	}
	return words
}

// netLines returns how often the diff adds each line, less how often it removes it. kOps prints different diffs for the same two
// texts: on a busy machine its search for the shortest one times out (v1.36.2:pkg/diff/diff.go).
func (f field) netLines() map[string]int {
	net := map[string]int{}
	for _, line := range f.added {
		net[line]++
	}
	for _, line := range f.removed {
		net[line]--
	}
	maps.DeleteFunc(net, func(_ string, n int) bool { return n == 0 })
	return net
}

// Describe names the first few changes, such as "modify IAMRolePolicy/nodes.example.k8s.local (PolicyDocument)". It shows no values.
func Describe(resources []Resource) string {
	return joinTruncated(lists.Map(resources, func(r Resource) string { return r.toRedactedChange(r.changedFieldNames()).String() }), "")
}

// String names the action, the resource and, unless that is a file, its fields.
func (c Change) String() string {
	text := fmt.Sprintf("%s %s/%s", c.Action, c.Type, c.Name)
	if len(c.Fields) > 0 && c.Type != "ManagedFile" {
		text += " (" + strings.Join(c.Fields, ", ") + ")"
	}
	return text
}
