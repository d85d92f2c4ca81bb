package preview

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// captured returns a shortened preview of kOps 1.36.2, for a gossip cluster of kOps 1.35.1 whose spec has DNS mode
// None.
func captured(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile("testdata/gossip-to-none.txt")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func sorted(t *testing.T, output string, c Causes) Summary {
	t.Helper()
	result, err := Run(t.Context(), printing(output, nil), Request{})
	if err != nil {
		t.Fatal(err)
	}
	return Sort(result.Resources, c)
}

var migration = Causes{Kops: "1.36.2", LastKops: "1.35.1", Migrates: true}

func TestPreviewIsSortedByCause(t *testing.T) {
	want := []audit.Expectation{
		{Topic: "For the migration", Text: "changes 1 launch template, 1 Auto Scaling group, 1 IAM role, 3 load balancer resources, 2 security group rules, 1 add-on, 2 state store files"},
		{Topic: "With kOps 1.36.2", Text: "changes 2 launch templates, 1 IAM role, 2 add-ons, 8 state store files, 1 other resource"},
		{Topic: "New versions", Text: "etcd 3.6.11 -> 3.6.12, cloud-controller-manager 1.34.0 -> 1.36.1, coredns 1.13.2 -> 1.14.2, etcd-manager 3.0.20260512 -> 3.0.20260707"},
	}
	if diff := cmp.Diff(want, sorted(t, captured(t), migration).Expectations()); diff != "" {
		t.Error(diff)
	}
}

func TestTheCNIIsTheFirstOfTheNewVersions(t *testing.T) {
	addon := "  AddonManifest/prod.k8s.local-addons-networking.projectcalico.org-k8s-1.25\n  \tContents            \n"
	for _, line := range []string{
		"-         image: docker.io/calico/node:v3.31.3", "-         image: docker.io/calico/cni:v3.31.3",
		"+         image: docker.io/calico/node:v3.32.3", "+         image: docker.io/calico/cni:v3.32.3",
	} {
		addon += "  \t                    \t" + line + "\n"
	}

	const next = "  ManagedFile/nodeupconfig-nodes-us-east-1a\n"
	got := sorted(t, strings.Replace(captured(t), next, addon+"\n"+next, 1), migration).Versions
	if want := (Version{"calico", "3.31.3", "3.32.3"}); len(got) != 5 || got[0] != want {
		t.Errorf("got %v; want %v, and then the 4 others", got, want)
	}
}

func TestEditsAreSortedApartAndShowNoValues(t *testing.T) {
	output := strings.NewReplacer(
		"  LaunchTemplate/nodes-us-east-1a.prod.k8s.local\n", "  LaunchTemplate/nodes-us-east-1a.prod.k8s.local\n  \tInstanceType        \t m5.large -> m5.xlarge\n",
		"\t+ usesLegacyGossip: false\n", "\t+ usesLegacyGossip: false\n  \t                    \t+ - content: hunter2\n",
		"Must specify", "Items will be deleted only when the --prune flag is specified:\n  ClassicLoadBalancer  old\n\n"+
			"Items will be deleted during update:\n  SecurityGroupRule    sg-1: port=22 protocol=tcp ip=0.0.0.0/0\n\nMust specify",
	).Replace(captured(t))
	causes := migration
	causes.Edits = []unapplied.Change{{Field: "spec.fileAssets[x].content"}, {Field: "spec.sshAccess"}}
	s := sorted(t, output, causes)
	want := []Change{
		{Modify, "LaunchTemplate", "nodes-us-east-1a.prod.k8s.local", []string{"InstanceType"}},
		{Modify, "ManagedFile", "cluster-completed.spec", []string{"Contents"}},
		{Modify, "ManagedFile", "nodeupconfig-control-plane-us-east-1a", []string{"Contents"}},
		{Modify, "ManagedFile", "nodeupconfig-nodes-us-east-1a", []string{"Contents"}},
		{Delete, "SecurityGroupRule", "sg-1: port=22 protocol=tcp ip=0.0.0.0/0", nil},
	}
	if diff := cmp.Diff(want, s.Unapplied); diff != "" {
		t.Error(diff)
	}
	if text, err := json.Marshal(s); err != nil || strings.Contains(string(text), "hunter2") || strings.Contains(string(text), "ClassicLoadBalancer") {
		t.Errorf("%s, %v", text, err)
	}
}

func TestNothingComesWithTheKopsThatLastUpdated(t *testing.T) {
	s := sorted(t, captured(t), Causes{Kops: "1.36.2", LastKops: "1.36.2"})
	if len(s.Upgrade) > 0 || len(s.Migration) > 0 || len(s.Unapplied) == 0 {
		t.Errorf("%+v", s)
	}
}

// printing returns a kops that prints a text and then ends with err.
func printing(output string, err error) *kopsbin.Kops {
	return &kopsbin.Kops{Start: func(_ context.Context, _ []string, out io.Writer) error {
		_, _ = io.WriteString(out, output)
		return err
	}}
}

func TestRefusalIsDistinguishedFromOtherFailures(t *testing.T) {
	const (
		image    = `Error: nodes.spec.image: Invalid value: "ami-0": specified image "ami-0" is invalid: error listing images: operation error EC2: DescribeImages, `
		retrying = `W1226 16:14:12.808452   23923 executor.go:141] error running task "EBSVolume/a" (9m59s remaining to succeed): `
	)
	for _, tt := range []struct {
		output  string
		refused bool
		want    string
	}{
		{`Error: spec.addons[0].manifest: Invalid value: "file:///etc/x.yaml": file:// addon manifests are not supported`, true, `"file:///etc/x.yaml": file:// addon`},
		{`Error: error building complete spec: etcd version "3.4.13" is not supported with etcd-manager`, true, "3.4.13"},
		{"More information: https://example.com\n\nError: kubernetes upgrade is required", true, "kubernetes upgrade is required"},
		{"Error: could not find encryptionconfig secret", true, "encryptionconfig secret"},
		{image + "https response error StatusCode: 400, RequestID: Xmrie, api error InvalidAMIID.NotFound", true, "400, api error InvalidAMIID.NotFound"},
		{"Error: spec.api.loadBalancer.idleTimeoutSeconds: Forbidden: not with class Network", true, "Forbidden"},
		{`Error: spec.gossipConfig.secret: Invalid value: "hunter2": too short`, true, "(secret): too short"},
		{`Error: spec.hooks[0]: Invalid value: kops.HookSpec{Manifest:"hunter2"}: no name`, true, "(omitted): no name"},
		{retrying + "Field cannot be changed: KmsKeyId", true, "EBSVolume/a: Field cannot be changed"},
		{image + "https response error StatusCode: 403, RequestID: Xmrie, api error UnauthorizedOperation", false, "UnauthorizedOperation"},
		{`Error: cannot determine hash for "https://artifacts.k8s.io/binaries/kops/1.36.2/linux/amd64/nodeup"`, false, "cannot determine hash"},
		{retrying + "error listing volumes: InternalError", false, "InternalError"},
		{"Error: error finding deletions: listing EventBridge rules: operation error EventBridge: ListRules, https response error StatusCode: 400", false, "ListRules"},
		{"panic: Error parsing version", false, "panic"},
		{"", false, "exit status 1"},
	} {
		_, err := Run(t.Context(), printing(tt.output+"\n", errors.New("exit status 1")), Request{})
		if text := fmt.Sprint(err); errors.As(err, new(*RefusedError)) != tt.refused || !strings.Contains(text, tt.want) || strings.ContainsAny(text, "\n") || strings.Contains(text, "hunter2") {
			t.Errorf("%s: got %q; want refused %t with %q", tt.output, text, tt.refused, tt.want)
		}
	}
	if _, err := Run(t.Context(), printing("1.36.2\n", nil), Request{}); err == nil || errors.As(err, new(*RefusedError)) {
		t.Errorf("output that is no preview: %v", err)
	}
}

func TestKopsThatMakesNoProgressIsStopped(t *testing.T) {
	for line, limit := range map[string]time.Duration{"No progress made, sleeping before retrying 1 task\n": 30 * time.Second, "waiting\n": timeout} {
		synctest.Test(t, func(t *testing.T) {
			kops := &kopsbin.Kops{Start: func(ctx context.Context, _ []string, out io.Writer) error {
				for ; ctx.Err() == nil; time.Sleep(10 * time.Second) {
					_, _ = io.WriteString(out, line)
				}
				return errors.New("signal: interrupt")
			}}
			began := time.Now()
			if _, err := Run(t.Context(), kops, Request{}); err == nil || errors.As(err, new(*RefusedError)) || time.Since(began) > limit+10*time.Second {
				t.Errorf("%q: %v after %v", line, err, time.Since(began))
			}
		})
	}
}

func TestKopsJudgesAnEditedCopyWithoutKeys(t *testing.T) {
	const config = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata:\n  name: a.k8s.local\nspec:\n  cloudProvider: aws\n"
	st := new(mem.Store)
	for key, text := range map[string]string{
		"config": config, "instancegroup/nodes": "kind: InstanceGroup\nspec:\n  role: Node\n", "clusteraddons/default": "kind: X\n", "pki/private/ca": "key", "secrets/admin": "key",
	} {
		if _, err := st.Put(t.Context(), "a.k8s.local/"+key, []byte(text), store.Any); err != nil {
			t.Fatal(err)
		}
	}
	var dir string
	copied := map[string]string{}
	kops := &kopsbin.Kops{State: "s3://state/", Start: func(_ context.Context, args []string, out io.Writer) error {
		if slices.Contains(args, "--yes") {
			t.Errorf("kops %v", args)
		}
		dir = strings.TrimPrefix(args[len(args)-1], "file://")
		_, _ = io.WriteString(out, "No changes need to be applied\n")
		return fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				var data []byte
				data, err = fs.ReadFile(os.DirFS(dir), name)
				copied[strings.TrimPrefix(name, "a.k8s.local/")] = string(data)
			}
			return err
		})
	}}
	var file plan.File
	for _, id := range []plan.StepID{plan.StepMakeBalancer, plan.StepPreserveHosts, plan.StepSetNone} {
		var step plan.Planned
		step.ID = id
		file.Steps = append(file.Steps, step)
	}
	file.Problem.PreserveHosts = []string{"nodes"}
	if _, err := Run(t.Context(), kops, Request{Store: st, Cluster: "a.k8s.local", Edits: Edits{Objects: EditsOf(file.Plan, &cluster.Cluster{Cloud: cluster.AWS})}}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"type: None", "class: Network", "type: Public", "configBase: s3://state/a.k8s.local"} {
		if !strings.Contains(copied["config"], want) {
			t.Errorf("the copy lacks %q:\n%s", want, copied["config"])
		}
	}
	if len(copied) != 3 || copied["clusteraddons/default"] == "" || !strings.Contains(copied["instancegroup/nodes"], cluster.HostsBoothook) {
		t.Errorf("copied: %v", copied)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the copy is still there: %v", err)
	}
	if o, err := st.Get(t.Context(), "a.k8s.local/config"); err != nil || string(o.Data) != config {
		t.Errorf("the stored spec: %s, %v", o.Data, err)
	}
}
