//go:build kops && full

package upgrade_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/pathtest"
	"github.com/muster-dev/muster/internal/testing/porttest"
)

// The API server is newer than the last stage of any path, so it refuses what any stage does.
func TestTheAPIServerRefusesTheFilesThatThePathNames(t *testing.T) {
	etcd, peers := "http://"+porttest.Loopback(t).String(), "http://"+porttest.Loopback(t).String()
	apitest.Run(t, fixture.Env(t, "ETCD"), "--data-dir="+t.TempDir(), "--unsafe-no-fsync", "--log-level=error",
		"--listen-client-urls="+etcd, "--advertise-client-urls="+etcd, "--listen-peer-urls="+peers)

	aboutTheFile := regexp.MustCompile(`audit policy|strict decoding|KMSv1`)
	for _, c := range pathtest.ReadFileCases(t, "../../internal/cluster/upgrade/testdata/files.yaml") {
		if !c.Server {
			continue
		}

		t.Run(c.Name, func(t *testing.T) {
			serves, log := startAPIServer(t, etcd, flagsOf(t, c))
			if serves != (len(c.Want) == 0) || !serves && !aboutTheFile.MatchString(log) {
				t.Errorf("the path has the steps %q, and the API server logs\n%s", c.Want, log)
			}
		})
	}
}

// flagsOf writes a case's files below a directory, and returns the flags that nodeup would make of its spec.
func flagsOf(t *testing.T, c pathtest.FileCase) (flags []string) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range c.Files {
		if err := os.MkdirAll(dir+filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(dir+name, []byte(strings.ReplaceAll(content, "/srv/", dir+"/srv/")), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	spec, err := cluster.ParseKopsSpec(c.Manifest(t))
	if err != nil {
		t.Fatal(err)
	}
	server := spec.Cluster.At("kubeAPIServer")
	for field, flag := range map[string]string{
		"auditPolicyFile": "--audit-policy-file=", "admissionControlConfigFile": "--admission-control-config-file=", "encryptionProviderConfig": "--encryption-provider-config=",
	} {
		if server.At(field).IsSet() {
			flags = append(flags, flag+dir+server.At(field).Text())
		}
	}
	for gate, value := range server.At("featureGates").Entries() {
		flags = append(flags, "--feature-gates="+gate+"="+value.Text())
	}

	return flags
}

// startAPIServer runs the API server until it serves or exits.
func startAPIServer(t *testing.T, etcd string, flags []string) (serves bool, log string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	dir := t.TempDir()
	key := filepath.Join(dir, "accounts.key")
	apitest.WriteKey(t, key)
	cmd := exec.CommandContext(ctx, fixture.Env(t, "KUBE_APISERVER"), append(flags,
		"--etcd-servers="+etcd, "--etcd-prefix="+dir, "--bind-address=127.0.0.1", "--secure-port="+strconv.Itoa(int(porttest.Reserve(t))),
		"--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none", "--cert-dir="+dir, "--audit-log-path="+filepath.Join(dir, "audit.log"),
		"--service-account-issuer=https://api", "--service-account-key-file="+key, "--service-account-signing-key-file="+key)...)

	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(stderr); !serves && lines.Scan(); {
		log, serves = log+lines.Text()+"\n", strings.Contains(lines.Text(), "Serving securely")
	}

	cancel()
	cmd.Wait()
	return serves, log
}

// kOps 1.35 stands in for the releases of the stages, which have the same flags.
func TestKopsMakesThePathsEditsOfKeysAndEncryption(t *testing.T) {
	const own, encryption = "/srv/kubernetes/kube-apiserver/own.pub", "/srv/kubernetes/kube-apiserver/encryption"
	edited := generate(t)[0].with(object{"cluster": object{
		"kubeAPIServer": object{
			"serviceAccountKeyFile": []any{"/srv/kubernetes/server.key", own}, "serviceAccountSigningKeyFile": "/srv/kubernetes/service-account.key",
			"encryptionProviderConfig": encryption, "featureGates": object{"Other": "true"},
		},
		"fileAssets": []any{object{"name": "encryption", "path": encryption, "content": "resources: [{providers: [{kms: {name: a}}]}]"}},
	}}).filesFor(kops.Release135)

	k := newKops(t)
	for _, command := range editsOfAPIServer(t, edited) {
		after, refusal, err := k.run(t.Context(), kops.Release135, edited, argumentsOf(t, command)[0]...)
		if err != nil || refusal != "" {
			t.Fatalf("%s: %v%s", command, err, refusal)
		}
		edited["config"] = after["config"]
	}

	spec, err := cluster.ParseKopsSpec(edited.manifest())
	if err != nil {
		t.Fatal(err)
	}
	server := spec.Cluster.At("kubeAPIServer")
	keys, gates := server.At("serviceAccountKeyFile").Items(), server.At("featureGates")
	hasOnlyOwnKey := len(keys) == 1 && keys[0].Text() == own && !server.At("serviceAccountSigningKeyFile").IsSet()
	if !hasOnlyOwnKey || gates.At("KMSv1").Text() != "true" || gates.At("Other").Text() != "true" || len(editsOfAPIServer(t, edited)) > 0 {
		t.Errorf("got\n%s", edited["config"])
	}
}

// editsOfAPIServer returns the commands that edit spec.kubeAPIServer on the path from Kubernetes 1.28.
func editsOfAPIServer(t *testing.T, f files) (commands []string) {
	t.Helper()
	spec, err := cluster.ParseKopsSpec(f.manifest())
	if err != nil {
		t.Fatal(err)
	}

	path := upgrade.FindPath(upgrade.Start{
		Cluster: &cluster.Cluster{Name: clusterName, Cloud: cluster.AWS, KubernetesVersion: "1.28.15"}, Spec: spec, KopsVersion: "1.28.7",
		Shell: shell.Target{Name: clusterName}, Images: func() []upgrade.Image { return nil },
	}, upgrade.MigrationMinimum())
	for _, stage := range path.Stages {
		for _, step := range stage.First {
			if _, arguments, _ := strings.Cut(strings.Join(step.Commands, ""), " "); strings.Contains(arguments, "spec.kubeAPIServer.") {
				commands = append(commands, "kops "+arguments)
			}
		}
	}

	return commands
}
