package auditcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// ownResources are those of one cluster's resources that a migration changes, and that neither a tag nor the cluster's name identifies.
type ownResources struct {
	// balancer is the name of the API's NLB. If kOps has recreated it, the name has a hash of that time
	// (v1.35.1:upup/pkg/fi/cloudup/awstasks/network_load_balancer.go:487).
	balancer string
	// targetGroups (by ARN) and classics (by name) are from externalLoadBalancers, and securityGroups from securityGroupOverride.
	targetGroups, classics, securityGroups []string
}

// resourcesTimeout bounds the reading of a cluster, without which the policy is printed anyway.
const resourcesTimeout = time.Minute

// readResources reads the cluster that the policy is for. If it cannot, it says what the policy may lack.
func (o operatorOptions) readResources(ctx context.Context, s console.Streams) ownResources {
	const lacks = "muster: this policy does not cover spec.externalLoadBalancers, securityGroupOverride, or an NLB that kOps has recreated"
	if o.state == "" {
		fmt.Fprintln(s.Err, lacks+"; if the cluster has any of them, add --state")
		return ownResources{}
	}

	ctx, cancel := context.WithTimeout(ctx, resourcesTimeout)
	defer cancel()

	own, err := o.observeResources(ctx)
	if err != nil {
		fmt.Fprintf(s.Err, "%s, because the cluster cannot be read: %s\n", lacks, humanize.JoinedErrors(err))
	}
	return own
}

func (o operatorOptions) observeResources(ctx context.Context) (ownResources, error) {
	flags := statestore.Flags{State: o.state, Name: o.name}
	seen, err := flags.Observe(ctx, console.Streams{Err: io.Discard}, resourcesTimeout)
	if err != nil {
		return ownResources{}, err
	}
	if seen.Cloud == nil {
		return ownResources{}, seen.CloudError
	}

	own, err := resourcesInSpec(seen.Manifest)
	if balancer, ok := seen.Cloud.APIBalancer(); ok {
		own.balancer = balancer.Name
	}
	return own, err
}

// resourcesInSpec returns the resources that a cluster's manifest names.
func resourcesInSpec(manifest []byte) (own ownResources, _ error) {
	exposure, err := step.ExposureOf(manifest, "")
	if err != nil {
		return own, err
	}
	own.securityGroups = slices.Concat([]string{exposure.BalancerGroup}, exposure.WorkerGroups, exposure.ControlPlaneGroups)

	for _, document := range spec.Documents(manifest) {
		var group struct {
			Spec struct {
				ExternalLoadBalancers []struct {
					TargetGroupARN   string `yaml:"targetGroupArn"`
					LoadBalancerName string `yaml:"loadBalancerName"`
				} `yaml:"externalLoadBalancers"`
			}
		}
		if err := spec.Decode(document.Data, &group); err != nil {
			return ownResources{}, fmt.Errorf("read spec.externalLoadBalancers: %w", err)
		}

		for _, external := range group.Spec.ExternalLoadBalancers {
			own.targetGroups = append(own.targetGroups, external.TargetGroupARN)
			own.classics = append(own.classics, external.LoadBalancerName)
		}
	}
	return own, nil
}

// listenerPatterns returns the listeners that Muster may delete. Clusters whose names begin alike differ only in the hash at the end of
// the NLB's name, so the policy for one cluster has the whole name.
func (o operatorOptions) listenerPatterns() []string {
	prefix := "arn:" + o.partition + ":elasticloadbalancing:*:*:listener/net/"
	if o.name == "" {
		return []string{prefix + "api-*/*"}
	}
	return resourceARNs(prefix, []string{kops.AWSName("api", o.name), o.own.balancer}, "/*")
}

// untaggedStatements returns the statements for the resources that the spec names, and that kOps does not tag. Like kops rolling-update,
// Muster deregisters an instance from all load balancers of its group.
func (o operatorOptions) untaggedStatements() (all []policy.Statement) {
	add := func(sid string, resources []string, actions ...string) {
		if len(resources) > 0 {
			all = append(all, allowStatement(sid, actions, resources...))
		}
	}

	arn := "arn:" + o.partition
	add("DrainExternalTargetGroups", resourceARNs("", o.own.targetGroups, ""),
		"elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:RegisterTargets")
	add("DrainExternalLoadBalancers", resourceARNs(arn+":elasticloadbalancing:*:*:loadbalancer/", o.own.classics, ""),
		"elasticloadbalancing:DeregisterInstancesFromLoadBalancer", "elasticloadbalancing:RegisterInstancesWithLoadBalancer")
	add("ChangeOverriddenSecurityGroups", resourceARNs(arn+":ec2:*:*:security-group/", o.own.securityGroups, ""),
		"ec2:AuthorizeSecurityGroupIngress", "ec2:RevokeSecurityGroupIngress")
	return all
}

// resourceARNs returns the ARNs of some names, sorted and each once. It leaves out a name that is empty, or that IAM would take for a
// pattern: whoever can edit the spec must not be able to widen the policy with a wildcard.
func resourceARNs(prefix string, names []string, suffix string) (arns []string) {
	for _, name := range names {
		if name != "" && !strings.ContainsAny(name, "*?$") {
			arns = append(arns, prefix+name+suffix)
		}
	}

	slices.Sort(arns)
	return slices.Compact(arns)
}
