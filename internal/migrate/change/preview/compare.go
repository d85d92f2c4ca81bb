package preview

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/shell"
)

// A LimitedUpdate is an update of a plan that is limited to some instance groups, with its preview. kOps computes some settings of the
// whole cluster from the groups that it is given, and the plan skips only those that are known.
type LimitedUpdate struct {
	step    int
	pending *Pending
}

// StartLimitedUpdates begins the previews of a plan's limited updates. r is the request of the unlimited update.
func (b *Batch) StartLimitedUpdates(kops *kopsbin.Kops, r Request, pl plan.Plan) (all []LimitedUpdate) {
	for _, s := range pl.Steps {
		for _, u := range pl.Problem.Updates(s.ID) {
			if u.Roles == "" {
				continue
			}

			r.Update = u.With(r.Update.Overrides)
			pending := b.Start(fmt.Sprintf("the update of step %d", s.Number), kops, r)
			all = append(all, LimitedUpdate{step: s.Number, pending: pending})
		}
	}
	return all
}

// Check returns what the update would do beyond the unlimited one, and what the operator can do about it; "" if nothing.
func (u LimitedUpdate) Check(unlimited []Resource, mayLackDigest func(image string) bool) (problem string, _ error) {
	r := u.pending.request
	hybrid := shell.Target{Name: r.Cluster, State: r.Store.URL()}.Muster("plan cluster").Add("--to hybrid")
	would, fix := "", fmt.Sprintf("migrate in two stages, which need no such update: first %s, then --to none", hybrid)

	limited, err := u.pending.Wait(mayLackDigest)
	refused, isRefused := errors.AsType[*RefusedError](err)
	switch {
	case isRefused && strings.Contains(refused.Reason, "detaching subnets"):
		would = "fail to move the NLB to other subnets"
		fix = "list the NLB's subnets in spec.api.loadBalancer.subnets, apply that with your current kOps, and plan again"
	case isRefused:
		would = "fail (" + refused.Reason + ")"
	case err != nil:
		return "", err
	default:
		would = Describe(beyond(limited.Resources, unlimited))
	}

	if would == "" {
		return "", nil
	}
	return fmt.Sprintf("with --instance-group-roles=%s, as in step %d, kOps would %s, unlike an update of all instance groups; %s", r.Update.Roles, u.step, would, fix), nil
}

// wellKnownServices is a field of a new load balancer that only kOps's other tasks read, and that the cloud never gets
// (v1.36.2:upup/pkg/fi/cloudup/awstasks/network_load_balancer.go).
const wellKnownServices = "WellKnownServices"

// beyond returns what one preview would change and another would not, or would change in another way. Each resource of the result
// has only such fields.
func beyond(resources, others []Resource) (rest []Resource) {
	fields := map[[3]string][]Field{}
	for _, r := range others {
		fields[r.key()] = r.Fields
	}

	for _, r := range resources {
		theirs, listed := fields[r.key()]
		var own []Field
		for _, f := range r.Fields {
			if f.Name != wellKnownServices && !slices.ContainsFunc(theirs, f.Equal) {
				own = append(own, f)
			}
		}

		r.Fields = own
		if !listed || len(r.Fields) > 0 {
			rest = append(rest, r)
		}
	}

	return rest
}

func (r Resource) key() [3]string { return [3]string{string(r.Action), r.Type, r.Name} }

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
