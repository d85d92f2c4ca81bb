//go:build kops

package awstest

import (
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func TestClassicHealthCheck(t *testing.T) {
	t.Setenv("MUSTER_TRUE_HEALTH", "1")
	Start(t)
	w := NewCluster(t, "old.k8s.local", ClassicBalancer)
	cfg, err := config.LoadDefaultConfig(t.Context())
	must(t, err)
	store := s3.NewFromConfig(cfg)
	_, err = store.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("state")})
	must(t, err)

	const (
		elliptic = "tlsCipherSuites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256]"
		withRSA  = "tlsCipherSuites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_RSA_WITH_AES_128_GCM_SHA256]"
	)
	for _, c := range []struct{ target, version, settings, want string }{
		{"SSL:443", "1.29.15", "", "InService"},
		{"SSL:443", "1.30.0", "", "OutOfService"},
		{"TCP:443", "1.30.0", "", "InService"},
		{"SSL:443", "1.30.0", withRSA, "InService"},
		{"SSL:443", "1.29.15", elliptic, "OutOfService"},
		{"SSL:443", "1.29.15", "tlsMinVersion: VersionTLS13", "OutOfService"},
	} {
		nodeConfig := "APIServerConfig: {KubeAPIServer: {image: 'registry.k8s.io/kube-apiserver:v" + c.version + "', " + c.settings + "}}"
		_, err := store.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("state"), Key: new("a/nodeupconfig.yaml"), Body: strings.NewReader(nodeConfig)})
		must(t, err)

		sum := sha256.Sum256([]byte(nodeConfig))
		userData := UserData{Hash: base64.StdEncoding.EncodeToString(sum[:])}.String()
		launched, err := w.EC2.RunInstances(t.Context(), &ec2.RunInstancesInput{
			ImageId: new("ami-02004000020220810"), MinCount: new(int32(1)), MaxCount: new(int32(1)), UserData: new(base64.StdEncoding.EncodeToString([]byte(userData))),
		})
		must(t, err)

		instances := []elbtypes.Instance{{InstanceId: launched.Instances[0].InstanceId}}
		_, err = w.ELB.RegisterInstancesWithLoadBalancer(t.Context(), &elb.RegisterInstancesWithLoadBalancerInput{LoadBalancerName: &w.classic, Instances: instances})
		must(t, err)
		_, err = w.ELB.ConfigureHealthCheck(t.Context(), &elb.ConfigureHealthCheckInput{LoadBalancerName: &w.classic, HealthCheck: &elbtypes.HealthCheck{
			Target: &c.target, Interval: new(int32(10)), Timeout: new(int32(5)), HealthyThreshold: new(int32(2)), UnhealthyThreshold: new(int32(2)),
		}})
		must(t, err)

		health, err := w.ELB.DescribeInstanceHealth(t.Context(), &elb.DescribeInstanceHealthInput{LoadBalancerName: &w.classic, Instances: instances})
		must(t, err)
		if got := *health.InstanceStates[0].State; got != c.want {
			t.Errorf("%s of Kubernetes %s with %q: %s, want %s", c.target, c.version, c.settings, got, c.want)
		}
	}
}
