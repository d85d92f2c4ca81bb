package loadbalancer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/roll/recovery"
)

// MoveRequests makes this process use the load balancer that remains after a step, if its kubeconfig has the one that the step takes
// out of service. It changes no file. It fails, and moves nothing, if the API does not answer there.
func MoveRequests(ctx context.Context, env *step.Env, s plan.Planned, logf func(string)) error {
	w, err := env.ObserveCloud(ctx)
	if err != nil {
		return err
	}
	nlb, _ := w.Balancer()
	for _, classic := range w.Cloud.ClassicBalancers() {
		from, to := classic, nlb
		if s.ID == plan.StepDetachBalancer {
			from, to = nlb, classic
		}
		if env.Route == nil || !isInKubeconfig(env, from) {
			continue
		}
		env.Route.Move(from.DNSName, to.DNSName)
		if api, err := env.AskAPI(ctx); api == recovery.Unreachable {
			env.Route.Reset()
			return fmt.Errorf("this machine would lose the API, which does not answer it at %s: %s", to.DNSName, humanize.Line(err.Error()))
		}
		logf("Muster now reaches the API at " + to.DNSName + "; your kubeconfig still has " + from.DNSName)
		break
	}
	return nil
}

func isInKubeconfig(env *step.Env, lb cloud.LoadBalancer) bool {
	return env.Kube != nil && lb.DNSName != "" && strings.EqualFold(env.Kube.CoreV1().RESTClient().Get().URL().Hostname(), lb.DNSName)
}

// countingPeriod is how far back the connections to a Classic Load Balancer are counted.
const countingPeriod = time.Hour

// DescribeClassicClients says what still uses the address of the Classic Load Balancer, and how to move it, one line each.
func DescribeClassicClients(ctx context.Context, env *step.Env) (lines []string) {
	w, err := env.ObserveCloud(ctx)
	if err != nil {
		return []string{"not checked: what uses the Classic Load Balancer: " + humanize.Line(err.Error())}
	}
	nlb, _ := w.Balancer()
	for _, lb := range w.Cloud.ClassicBalancers() {
		if l, _ := lb.Listener(kops.APIPort); l.Targets != nil && len(l.Targets) == 0 {
			lines = append(lines, lb.Name+" has no targets, so no client can be using it")
			continue
		}
		lines = append(lines, "old address: "+lb.DNSName, "new address: "+nlb.DNSName)
		lines = append(lines, findClients(ctx, env, lb)...)
		how := "to move a client, give it the new address; its CA and credentials stay valid"
		if env.Problem.To != cluster.None {
			how += ", but it needs the tls-server-name " + kops.APIInternalPrefix + env.Problem.Cluster + " until the control plane is replaced"
		}
		lines = append(lines, how, "for a new kubeconfig: "+env.ShellWith(env.Kops).ExportKubeconfig().String())
	}
	return lines
}

func findClients(ctx context.Context, env *step.Env, lb cloud.LoadBalancer) (lines []string) {
	report := func(what string, found []string, err error) {
		if len(found) > 0 {
			lines = append(lines, fmt.Sprintf("warning: the old address is in %s: %s", what, joinFirstFew(found)))
		}
		if err != nil {
			lines = append(lines, fmt.Sprintf("not checked: %s: %s", what, humanize.Line(err.Error())))
		}
	}
	if isInKubeconfig(env, lb) {
		lines = append(lines, "warning: the old address is in this machine's kubeconfig; Muster finishes through the new one")
	}
	switch n, err := env.Infrastructure.ClassicConnections(ctx, lb.Name, countingPeriod); {
	case err != nil:
		report("the connections of the last hour", nil, err)
	case n > 0:
		lines = append(lines, fmt.Sprintf("warning: CloudWatch counts %s to it in the last hour, including any of Muster's own", humanize.Count(n, "connection")))
	default:
		lines = append(lines, "CloudWatch counts no connection to it in the last hour")
	}
	records, err := env.Infrastructure.RecordsTo(ctx, lb.DNSName)
	report("records of Route 53", records, err)
	for _, kind := range []struct{ resource, name string }{{"pods", "pods"}, {"configmaps", "ConfigMaps"}} {
		found, err := findMentions(ctx, env.Kube, kind.resource, lb.DNSName)
		report(kind.name, found, err)
	}
	return append(lines, "not checked: Secrets, other machines' kubeconfigs, and DNS records outside this account's Route 53")
}

// findMentions returns, as NAMESPACE/NAME, the objects of a core resource that have a host name anywhere in them.
func findMentions(ctx context.Context, client typed.Client, resource, host string) (found []string, _ error) {
	if client == nil {
		return nil, step.ErrNoKube
	}
	for next := ""; ; {
		data, err := client.CoreV1().RESTClient().Get().Resource(resource).Param("limit", "100").Param("continue", next).
			SetHeader("Accept", "application/json").DoRaw(ctx)
		var page struct {
			Metadata struct{ Continue string }
			Items    []json.RawMessage
		}
		if err == nil {
			err = json.Unmarshal(data, &page)
		}
		if err != nil {
			return found, err
		}
		for _, item := range page.Items {
			var object struct {
				Metadata struct{ Namespace, Name string }
			}
			if bytes.Contains(bytes.ToLower(item), []byte(strings.ToLower(host))) && json.Unmarshal(item, &object) == nil {
				found = append(found, object.Metadata.Namespace+"/"+object.Metadata.Name)
			}
		}
		if next = page.Metadata.Continue; next == "" {
			return found, nil
		}
	}
}

func joinFirstFew(names []string) string {
	const listed = 5
	if len(names) > listed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:listed], ", "), len(names)-listed)
	}
	return strings.Join(names, ", ")
}
