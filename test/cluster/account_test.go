package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/offline"
)

func (s *setup) group(name string) cloud.Group {
	s.Helper()
	groups := s.observe().Cloud.Groups
	return groups[slices.IndexFunc(groups, func(g cloud.Group) bool { return g.Name == name })]
}

func (s *setup) awsConfig() sdk.Config {
	s.Helper()
	c, err := config.LoadDefaultConfig(s.Context())
	if err != nil {
		s.Fatal(err)
	}
	return c
}

// emptyAccount is a setup with a state store, and no cluster yet.
func emptyAccount(t *testing.T, name string) *setup {
	t.Helper()
	fixture.Env(t, "KOPS")
	if !offline.Inside() {
		fixture.Missing(t, "network namespaces need root")
	}
	s := &setup{T: t, name: name, dir: t.TempDir(), aws: awstest.Start(t)}
	s.environKops()
	bucket := "kops-state"
	if _, err := s3.NewFromConfig(s.awsConfig(), func(o *s3.Options) { o.UsePathStyle = true }).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	return s
}

// createByKops has the previous kOps make a gossip cluster, with fields set in some groups, or in the cluster for "". Zones in flags are added to its own.
func (s *setup) createByKops(fields map[string]string, flags ...string) {
	s.Helper()
	s.createSpec(append([]string{"--zones=us-east-1b"}, flags...)...)
	for group, field := range fields {
		if group == "" {
			s.kopsBefore("edit", "cluster", "--set", field)
		} else {
			s.kopsBefore("edit", "instancegroup", group, "--set", field)
		}
	}
	s.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")
	s.startCreated()
}

// createSpec has the previous kOps store the spec of a gossip cluster in one zone, to which flags may add.
func (s *setup) createSpec(flags ...string) {
	s.Helper()
	key := filepath.Join(s.TempDir(), "id.pub")
	write(s.T, key, string(sshKey(s)))
	const image = "ami-1e749f67" // one that the emulator knows
	s.kopsBefore(append([]string{
		"create", "cluster", "--name", s.name, "--cloud=aws", "--zones=us-east-1a", "--dns=private", "--networking=cilium",
		"--control-plane-zones=us-east-1a", "--control-plane-size=m5.large", "--node-count=4", "--node-size=m5.large",
		"--kubernetes-version=1.34.2", "--image=" + image, "--ssh-public-key", key,
	}, flags...)...)
}

// startCreated starts the API server and the nodes of a cluster whose cloud resources exist.
func (s *setup) startCreated() {
	s.Helper()
	var err error
	if s.store, err = open.Store(s.Context(), stateStore, open.Config{Getenv: os.Getenv}); err != nil {
		s.Fatal(err)
	}
	if s.provider, err = aws.New(s.Context(), aws.Config{Cluster: s.name, Backoff: 20 * time.Millisecond}); err != nil {
		s.Fatal(err)
	}
	s.startWithClusterCA()
}
