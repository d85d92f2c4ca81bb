package loadbalancer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

const (
	// countingPeriod is how far back the connections to a Classic Load Balancer are counted.
	countingPeriod = time.Hour
	// ownConnectionsLast is how long the figures may still have Muster's connections after it has moved: client-go closes idle ones after
	// 90 s, and CloudWatch has one figure for each minute.
	ownConnectionsLast = 3 * time.Minute
	// leastPeriod is the shortest for which CloudWatch is asked, which publishes a minute's figure after it has ended.
	leastPeriod = 2 * time.Minute
)

// DescribeNamesToMove says, before an NLB is created beside the Classic Load Balancer, which DNS records will have to move to it.
func DescribeNamesToMove(ctx context.Context, env *step.Env) (lines []string) {
	const notChecked = "not checked: the DNS records that lead to the Classic Load Balancer: "
	w, err := env.ObserveCloud(ctx)
	if err != nil {
		return []string{notChecked + humanize.Line(err.Error())}
	}
	for _, lb := range w.Cloud.ClassicBalancers() {
		leading, _ := namesOf(ctx, env, w, lb) // the plan has named the others
		records, err := namesInAccount(ctx, env, lb)
		if names := lists.Union(leading, records); len(names) > 0 {
			lines = append(lines, "after this step, and before the last, point these DNS records at the NLB: "+strings.Join(names, ", "))
		}
		if err != nil {
			lines = append(lines, notChecked+humanize.Line(err.Error()))
		}
	}
	return lines
}

// DescribeClassicClients says what still uses the address of the Classic Load Balancer, and how to move it, one line each.
// s is the step that deletes it.
func DescribeClassicClients(ctx context.Context, env *step.Env, s plan.Planned) (lines []string) {
	w, err := env.ObserveCloud(ctx)
	if err != nil {
		return []string{"not checked: what uses the Classic Load Balancer: " + humanize.Line(err.Error())}
	}
	nlb, _ := w.Balancer()
	for _, lb := range w.Cloud.ClassicBalancers() {
		if !hasTargets(lb) {
			lines = append(lines, lb.Name+" has no targets, so no client can be using it")
			continue
		}
		lines = append(lines, "old address: "+lb.DNSName, "new address: "+nlb.DNSName)
		lines = append(lines, findClients(ctx, env, w, s, lb)...)
		how := "to move a client, give it the new address; its CA and credentials stay valid"
		if env.Problem.To != cluster.None {
			how += ", but it needs the tls-server-name " + kops.APIInternalPrefix + env.Problem.Cluster + " until the control plane is replaced"
		}
		lines = append(lines, how, "for a new kubeconfig: "+env.ShellWith(env.Kops).ExportKubeconfig().String())
	}
	return lines
}

func findClients(ctx context.Context, env *step.Env, w step.Snapshot, s plan.Planned, lb cloud.LoadBalancer) (lines []string) {
	report := func(what string, found []string, err error) {
		if len(found) > 0 {
			lines = append(lines, fmt.Sprintf("warning: the old address is in %s: %s", what, joinFirstFew(found)))
		}
		if err != nil {
			lines = append(lines, fmt.Sprintf("not checked: %s: %s", what, humanize.Line(err.Error())))
		}
	}
	if strings.EqualFold(kubeconfigHost(env), lb.DNSName) {
		lines = append(lines, "warning: the old address is in this machine's kubeconfig; Muster finishes through the new one")
	}
	leading, unknown := namesOf(ctx, env, w, lb)
	if len(leading) > 0 {
		lines = append(lines, "warning: the step waits until these names no longer lead to the old address: "+joinFirstFew(leading))
	}
	lines = append(lines, describeTTLWait(ctx, env, w, s.ID)...)
	if len(unknown) > 0 {
		lines = append(lines, "not checked: where these names lead, which this machine cannot resolve: "+joinFirstFew(unknown))
	}
	lines = append(lines, describeConnections(ctx, env, lb))
	records, err := namesInAccount(ctx, env, lb)
	report("records of Route 53", records, err)
	for _, kind := range []struct{ resource, name string }{{"pods", "pods"}, {"configmaps", "ConfigMaps"}} {
		found, err := findMentions(ctx, env.Kube, kind.resource, lb.DNSName)
		report(kind.name, found, err)
	}
	return append(lines, "not checked: Secrets, other machines' kubeconfigs, and DNS records outside this account's Route 53")
}

// namesInAccount returns the names of the account's DNS records that lead to a load balancer, with an error those that it has found.
func namesInAccount(ctx context.Context, env *step.Env, lb cloud.LoadBalancer) ([]string, error) {
	ttls, err := env.Infrastructure.RecordsTo(ctx, lb.DNSName)
	return slices.Sorted(maps.Keys(ttls)), err
}

// describeConnections says how a Classic Load Balancer was used in the last hour, or since the run has stopped using it.
func describeConnections(ctx context.Context, env *step.Env, lb cloud.LoadBalancer) string {
	const notChecked = "not checked: the connections to it: "
	r, err := readRecord(ctx, env)
	if err != nil {
		return notChecked + humanize.Line(err.Error())
	}
	since, whose := time.Now().Add(-countingPeriod), ""
	if clean := r.Moved.Add(ownConnectionsLast); clean.After(since) {
		since, whose = clean, ", since Muster has left it"
	} else if r.Moved.IsZero() && isInKubeconfig(ctx, env, lb) {
		whose = ", with Muster's own"
	}
	period := time.Since(since).Truncate(time.Minute)
	if period < leastPeriod {
		wait := max(time.Until(since.Add(leastPeriod)).Round(time.Minute), time.Minute)
		return notChecked + "Muster has only just left it; to see CloudWatch's figures without Muster's own, approve in " + humanize.Duration(wait)
	}
	switch c, err := env.Infrastructure.ClassicConnections(ctx, lb.Name, since); {
	case err != nil:
		return notChecked + humanize.Line(err.Error())
	case c.Made+c.Open == 0:
		return "CloudWatch counts no new and no open connection to it in the last " + humanize.Duration(period)
	default:
		return fmt.Sprintf("warning: CloudWatch counts %s to it in the last %s%s, and up to %d that were open at once",
			humanize.Count(c.Made, "new connection"), humanize.Duration(period), whose, c.Open)
	}
}

// mentionsPageSize keeps a page of the largest ConfigMaps, which have 1 MiB, within the bound of [pages.Each].
const mentionsPageSize = 50

// findMentions returns, as NAMESPACE/NAME, the objects of a core resource that have a host name anywhere in them.
func findMentions(ctx context.Context, client typed.Client, resource, host string) (found []string, _ error) {
	if client == nil {
		return nil, step.ErrNoKube
	}

	err := pages.Each(ctx, kube.Reader{Client: client}, "/api/v1/"+resource, metav1.ListOptions{Limit: mentionsPageSize}, func(item json.RawMessage) {
		var object struct {
			Metadata struct{ Namespace, Name string }
		}
		if bytes.Contains(bytes.ToLower(item), []byte(strings.ToLower(host))) && json.Unmarshal(item, &object) == nil {
			found = append(found, object.Metadata.Namespace+"/"+object.Metadata.Name)
		}
	})
	return found, err
}

func joinFirstFew(names []string) string {
	const listed = 5
	if len(names) > listed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:listed], ", "), len(names)-listed)
	}
	return strings.Join(names, ", ")
}
