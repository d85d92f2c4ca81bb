//go:build kops && full

package cluster

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// kOps up to 1.36.2 replaces the cluster's CA if two reads of it fail (https://github.com/kubernetes/kops/issues/18680).
func TestFailedReadsLeaveTheKeysAlone(t *testing.T) {
	t.Run("in the step for a Classic Load Balancer, in the migration and in its rollback", func(t *testing.T) {
		s, flaky := createWithFlakyStore(t, "--api-loadbalancer-class=classic")
		before := s.keys()

		s.migrateUntil("roll-control-plane")
		s.rollBack()

		const createsNLB = `^\S*kops-1.35 update cluster` // as the first command
		flaky.wantSurvived(createsNLB, `kops-1.36 update cluster`, `kops-1.35 update cluster .*--allow-kops-downgrade`)
		s.wantKeys(before)
		s.wantNothingToDo(s.kopsBefore)
	})

	t.Run("while kOps generates Terraform's files", func(t *testing.T) {
		s, flaky := createWithFlakyStore(t)
		before := s.keys()
		flags := s.terraformThatCannotPlan()

		s.wantOutput(s.migrateCommand(1, append(flags, "--yes")...), "this is as far as the test goes")

		flaky.wantSurvived(`kops-1.36 update cluster .*--target=terraform`)
		s.wantKeys(before)
		if generated, err := os.ReadFile(terraformDir + "/kubernetes.tf"); err != nil || !strings.Contains(string(generated), `resource "aws_ebs_volume"`) {
			t.Errorf("the generated files lack etcd's volumes: %v", err)
		}
	})
}

func TestKeysThatTheNodesDoNotUseAreBlockers(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	t.Chdir(s.dir)
	s.createByKops(nil, "--node-count=1")
	before, dryRun := s.keys(), append(s.terraformThatCannotPlan(), "--dry-run")

	ca, former := s.name+"/pki/private/kubernetes-ca/keyset.yaml", s.name+"/pki/private/ca/keyset.yaml"
	s.putKey(former, before[ca])
	if err := s.store.Delete(t.Context(), ca, store.Any); err != nil {
		t.Fatal(err)
	}
	s.wantOutput(s.migrateCommand(4, dryRun...), "MU733", former, ca)
	s.putKey(ca, before[ca]) // as advised

	s.kopsBefore("create", "keypair", "service-account")
	s.kopsBefore("promote", "keypair", "service-account")
	s.wantOutput(s.migrateCommand(4, dryRun...), "MU733", "Keypair/service-account")
}

// failedRequests are two reads, with the three attempts that the SDK makes for each.
const failedRequests = 6

// A flakyStore is S3 for a cluster. It fails the first requests for the CA of each kops that may write.
type flakyStore struct {
	t *testing.T
	// commands is the file in which each such kops adds a line.
	commands string

	mu     sync.Mutex
	failed map[int]int // by the number of lines in commands
}

func createWithFlakyStore(t *testing.T, flags ...string) (*setup, *flakyStore) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	t.Chdir(s.dir)

	emulator, err := url.Parse(s.aws)
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(emulator) }, ErrorLog: log.New(io.Discard, "", 0)}

	flaky := &flakyStore{t: t, commands: filepath.Join(t.TempDir(), "commands"), failed: map[int]int{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/kubernetes-ca/keyset.yaml") && flaky.fails() {
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	t.Setenv("S3_ENDPOINT", server.URL)

	s.createByKops(nil, append(flags, "--node-count=1")...)
	s.generate(s.kopsBefore)

	const script = `#!/bin/sh
case " $* " in " update cluster "*" --yes "*|" update cluster "*" --target=terraform "*) echo "$0 $*" >>%q;; esac
exec %q "$@"
`
	for _, variable := range []string{"KOPS", "KOPS_BEFORE"} {
		binary := os.Getenv(variable)
		wrapper := filepath.Join(t.TempDir(), filepath.Base(binary))
		if err := os.WriteFile(wrapper, fmt.Appendf(nil, script, flaky.commands, binary), 0o700); err != nil {
			t.Fatal(err)
		}
		t.Setenv(variable, wrapper)
	}
	return s, flaky
}

func (f *flakyStore) readCommands() string {
	commands, _ := os.ReadFile(f.commands) // it does not exist before the first
	return string(commands)
}

func (f *flakyStore) fails() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	command := strings.Count(f.readCommands(), "\n")
	if command == 0 || f.failed[command] == failedRequests {
		return false
	}
	f.failed[command]++
	return true
}

// wantSurvived checks that a command matches each pattern, and that every command has met all its failures.
func (f *flakyStore) wantSurvived(patterns ...string) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()

	commands := f.readCommands()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(commands) {
			f.t.Errorf("no command matches %s:\n%s", pattern, commands)
		}
	}
	for command := range strings.Count(commands, "\n") {
		if got := f.failed[command+1]; got != failedRequests {
			f.t.Errorf("%d requests of command %d have failed, want %d:\n%s", got, command+1, failedRequests, commands)
		}
	}
}

// terraformThatCannotPlan returns the flags of a migration whose Terraform has the cluster in its state, and fails after kOps has
// generated the files. The matrix has the real OpenTofu.
func (s *setup) terraformThatCannotPlan() []string {
	s.Helper()
	if _, err := os.Stat(terraformDir); err != nil {
		s.generate(s.kopsBefore)
	}

	const script = `#!/bin/sh
cd "${1#-chdir=}"
case $2 in
init) mkdir .terraform;;
version) echo 'OpenTofu v1.11.5';;
state) echo aws_autoscaling_group.nodes-us-east-1a-prod-k8s-local;;
*) echo 'Error: this is as far as the test goes' >&2; exit 1;;
esac
`
	binary := filepath.Join(s.TempDir(), "tofu")
	if err := os.WriteFile(binary, []byte(script), 0o700); err != nil {
		s.Fatal(err)
	}
	return []string{"--via", "terraform", "--target-dir", terraformDir, "--terraform", binary}
}

// keys returns the cluster's keysets and secrets.
func (s *setup) keys() map[string]string {
	s.Helper()
	all := map[string]string{}
	for _, folder := range []string{"/pki", "/secrets"} {
		keys, err := s.store.List(s.Context(), s.name+folder)
		if err != nil || len(keys) == 0 {
			s.Fatalf("%s has %q: %v", folder, keys, err)
		}

		for _, key := range keys {
			object, err := s.store.Get(s.Context(), key)
			if err != nil {
				s.Fatal(err)
			}
			all[key] = string(object.Data)
		}
	}
	return all
}

func (s *setup) wantKeys(want map[string]string) {
	s.Helper()
	if diff := cmp.Diff(want, s.keys()); diff != "" {
		s.Errorf("the keys and secrets (-before +after):\n%s", diff)
	}
}

func (s *setup) putKey(key, text string) {
	s.Helper()
	if _, err := s.store.Put(s.Context(), key, []byte(text), store.Any); err != nil {
		s.Fatal(err)
	}
}
