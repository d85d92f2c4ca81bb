//go:build kops

package auditcmd

import (
	"context"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// The test makes every change that a migration or its rollback can make, on a cluster with each kind of load balancer.
func TestAWSThePolicyAllowsMustersRequests(t *testing.T) {
	const name = "lyra.k8s.local"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	document, err := iam.JSON(operatorOptions{name: name, partition: "aws", changes: true}.policy())
	must(err)
	emulator, err := url.Parse(awstest.Start(t))
	must(err)
	checker := awstest.NewPolicyChecker(t, string(document), httputil.NewSingleHostReverseProxy(emulator))
	proxy := httptest.NewServer(checker)
	defer proxy.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	config := aws.Config{Cluster: name, Endpoint: proxy.URL, Backoff: 10 * time.Millisecond}
	o, err := aws.NewOperator(ctx, config)
	must(err)
	provider, err := aws.New(ctx, config)
	must(err)

	controlPlane := awstest.UserData{Group: "control-plane-a", Role: "ControlPlane", Release: "1.35.1"}
	workers := awstest.UserData{Group: "nodes-a", Role: "Node", Release: "1.35.1"}
	var built *awstest.Cluster
	create := func(balancer string) (controlPlaneGroup, workersGroup cloud.Group) {
		awstest.Reset(t, emulator.String())
		built = awstest.NewCluster(t, name, balancer)
		built.AddGroup(controlPlane, 1)
		built.AddGroup(workers, 2)
		seen, err := provider.Observe(ctx)
		must(err)
		return seen.Groups[0], seen.Groups[1]
	}

	masters, _ := create(awstest.ClassicBalancer)
	must(o.StopTraffic(ctx, masters.Instances[0].ID))
	must(o.Register(ctx, masters.Instances[0].ID))
	account, err := awsconfig.LoadDefaultConfig(ctx)
	must(err)
	_, err = route53.NewFromConfig(account).CreateHostedZone(ctx, &route53.CreateHostedZoneInput{Name: new("example.com"), CallerReference: new("test")})
	must(err)
	_, err = o.RecordsTo(ctx, "api-classic.example.com")
	must(err)
	_, _ = o.ClassicConnections(ctx, "api-classic", time.Now().Add(-time.Hour)) // the emulator does not speak CloudWatch's protocol
	must(o.Reattach(ctx, cloud.LoadBalancer{Name: "api-classic", Class: "classic"}))
	must(o.DetachClassic(ctx, "api-classic"))
	must(o.DeleteClassic(ctx, "api-classic"))

	masters, nodes := create(awstest.NetworkBalancer)
	exposure := cloud.Exposure{Balancer: built.Balancer, CiliumEtcd: true} // whose port the load balancer lacks
	before, err := o.ReadAccess(ctx, exposure)
	must(err)
	must(o.Expose(ctx, exposure))
	must(o.PutPolicy(ctx, "nodes."+name, "temporary", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:GenerateRandom","Resource":"*"}]}`))
	must(o.DeletePolicy(ctx, "nodes."+name, "temporary"))

	built.Update(workers)
	old := nodes.Instances[0].ID
	must(o.Detach(ctx, old))
	must(o.UndoSurge(ctx, nodes.ID, []string{old}, nil, func(context.Context, string) (bool, error) { return true, nil }))
	must(o.RevertTemplate(ctx, nodes.ID, "1", time.Time{}))
	_, err = o.Console(ctx, old)
	must(err)
	must(o.Terminate(ctx, old))

	old = masters.Instances[0].ID
	must(o.Deregister(ctx, old))
	must(o.Register(ctx, old))
	must(o.Enlarge(ctx, masters.ID))
	_, err = built.ELBv2.AddTags(ctx, &elbv2.AddTagsInput{ // only a target group of kOps's gets another health check
		ResourceArns: []string{built.Targets[kops.APIPort]}, Tags: []elbv2types.Tag{{Key: new("Name"), Value: new(kops.AWSName("tcp", name))}},
	})
	must(err)
	must(o.TightenHealthCheck(ctx, masters.ID))
	_, err = o.LaunchFailure(ctx, masters.ID)
	must(err)
	must(o.Retire(ctx, masters.ID, old))
	must(o.RestoreHealthCheck(ctx, masters.ID))
	must(o.Shrink(ctx, masters.ID))
	before.Rules = []string{}
	must(o.Unexpose(ctx, exposure, before))
	must(o.DetachBalancer(ctx, built.Balancer))
	must(o.DeleteNewBalancer(ctx, exposure, before))

	for _, action := range aws.ChangePermissions() {
		if !checker.WasCalled(action) {
			t.Errorf("the test has not called %s", action)
		}
	}
}
