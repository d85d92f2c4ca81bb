//go:build kops

package cli_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/fleet/web"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

var cachedKops = "my cache/muster/kops/kops-" + kops.MigrationRelease.LatestVersion()

// sampleDesk is an operator's machine with one sample in an emulated AWS, and a default kubeconfig that leads to a fake API.
type sampleDesk struct {
	t     *testing.T
	name  string
	store store.Store
	seen  *observe.Cluster
	api   *kubetest.Server
	bin   string // the first directory of PATH
}

func newSampleDesk(t *testing.T, sample string) *sampleDesk {
	d := &sampleDesk{t: t, name: awstest.LoadSample(t, awstest.Start(t), sample).Name, api: kubetest.Start(t), bin: t.TempDir()}
	flags := statestore.Flags{Name: d.name, State: emulatedState}
	var err error
	d.store, err = flags.Open(t.Context(), console.Streams{})
	d.must(err)
	d.seen, err = flags.Observe(t.Context(), console.Streams{}, time.Minute)
	d.must(err)
	for _, g := range d.seen.Cloud.Groups {
		for _, i := range g.Living() {
			d.api.PutNode(kubetest.ReadyNode(i.ID, "us-east-1a"))
		}
	}
	kubeconfig := filepath.Join(d.bin, "kubeconfig")
	d.must(os.WriteFile(kubeconfig, fmt.Appendf(nil, "clusters: [{name: c, cluster: {server: %q}}]\ncontexts: [{name: %s, context: {cluster: c}}]\n", d.api.URL, d.name), 0o600))
	t.Setenv("KUBECONFIG", kubeconfig)
	t.Setenv("KOPS_STATE_STORE", "")
	t.Setenv("XDG_CACHE_HOME", filepath.Join(d.bin, "my cache"))
	t.Setenv("PATH", d.bin+":"+os.Getenv("PATH"))
	d.install("kops", `[ "$1" = version ] && echo 1.37.0`)
	d.downloadKops("")
	return d
}

// downloadKops puts a kOps 1.36 into the cache, whose previews list no change, apart from these cases of its arguments.
func (d *sampleDesk) downloadKops(cases string) {
	d.install(cachedKops, `case "$*" in version*) echo `+kops.MigrationRelease.LatestVersion()+`;; `+cases+` *) echo No changes need to be applied; esac`)
}

func (d *sampleDesk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// install writes a shell script below d.bin.
func (d *sampleDesk) install(path, script string) {
	path = filepath.Join(d.bin, path)
	d.must(os.MkdirAll(filepath.Dir(path), 0o755))
	d.must(os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
}

func (d *sampleDesk) run(args ...string) (code int, output string) {
	var out bytes.Buffer
	return cli.Run(d.t.Context(), console.Streams{In: strings.NewReader(""), Out: &out, Err: &out}, args), out.String()
}

func (d *sampleDesk) audit() (code int, output string) {
	return d.run("audit", "cluster", d.name, "--state", emulatedState, "--no-probes", "--fail-on", "blocker")
}

func (d *sampleDesk) edit(key, pattern, replacement string) {
	_, err := store.Update(d.t.Context(), d.store, key, func(old []byte) ([]byte, error) {
		return regexp.MustCompile(pattern).ReplaceAll(old, []byte(replacement)), nil
	})
	d.must(err)
}

func (d *sampleDesk) workers() cluster.Group { return d.seen.Spec.GroupsOf(cluster.RoleNode)[0] }

func (d *sampleDesk) blockDrain() {
	for _, g := range d.seen.Cloud.Groups {
		if g.Name == d.workers().Name {
			d.api.PutPod(kubetest.RunningPod("shop", "db-0", g.Living()[0].ID, "StatefulSet", map[string]string{"app": "db"}))
		}
	}
	d.api.PutBudget(policyv1.PodDisruptionBudget{
		Namespace: "shop", Name: "db",
		Spec:   policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}}},
		Status: policyv1.PodDisruptionBudgetStatus{ExpectedPods: 1, DesiredHealthy: 1, CurrentHealthy: 1},
	}, 0)
}

func (d *sampleDesk) expireEtcdMarker() {
	d.must(d.store.Delete(d.t.Context(), d.name+"/backups/etcd/main/control/etcd-cluster-created", store.Any))
}

func (d *sampleDesk) copyEtcdVolume() { awstest.CopyEtcdVolume(d.t, "a.etcd-main."+d.name) }

func (d *sampleDesk) useOldImage() {
	d.edit(store.Paths(d.name).Group(d.workers().Name), `image: .*`, "image: 099720109477/ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20240411")
}

// fleetRow audits the store as muster fleet audit does, except that it does not probe the sample's addresses.
func (d *sampleDesk) fleetRow() inventory.Row {
	rows, err := inventory.Take(d.t.Context(), inventory.Config{Stores: []store.Store{d.store}, APIs: true, Observe: func(ctx context.Context, c *observe.Cluster) error {
		return statestore.ObserveCloud(ctx, console.Streams{}, c, time.Minute)
	}})
	if err != nil || len(rows) != 1 {
		d.t.Fatalf("%d rows, %v", len(rows), err)
	}
	return rows[0]
}

// webPage returns the page that muster web serves for a row.
func (d *sampleDesk) webPage(row inventory.Row) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	d.must(err)
	ctx, stop := context.WithTimeout(d.t.Context(), time.Minute)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	board := web.New(web.Config{
		Inventory: inventory.Config{Stores: []store.Store{d.store}},
		Take:      func(context.Context, inventory.Config) ([]inventory.Row, error) { return []inventory.Row{row}, nil },
		Shell:     func(state, name string) shell.Target { return shell.Target{Name: name, State: state} },
	})
	serving.Go(func() { _ = board.Serve(ctx, l) }) // the page shows whether it has served
	for ; ; time.Sleep(20 * time.Millisecond) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s%s?%s", l.Addr(), board.Path(), url.Values{"cluster": {row.Name}, "state": {row.Store}}.Encode()), nil)
		d.must(err)
		response, err := http.DefaultClient.Do(request)
		d.must(err)
		page, err := io.ReadAll(response.Body)
		response.Body.Close()
		d.must(err)
		if bytes.Contains(page, []byte(`id="audit"`)) {
			return string(page)
		}
	}
}

var (
	// printedCommand matches a next: line, and a command of a fix.
	printedCommand = regexp.MustCompile(`(?m)^(?:next:| ) +((?:muster|kubectl|kops\S*|'[^']*kops[^']*') (?:--|-n |[a-z-]+ (?:cluster|instancegroup|MU\d+|\S+\.k8s\.local)\b)[^()\n]*)$`)
	pageCommand    = regexp.MustCompile(`<code>(<span>muster.*?)</code>`)
	htmlTag        = regexp.MustCompile(`<[^>]*>`)
)

// paste runs a printed command line of muster. One that would probe the sample's addresses is only parsed.
func (d *sampleDesk) paste(line string) {
	d.t.Helper()
	args := strings.Fields(line)[1:]
	switch args[0] {
	case "migrate":
		args = append(args, "--help")
	case "audit":
		args = append(args, "--no-probes")
	}
	if args[0] != "explain" && !slices.Contains(args, emulatedState) {
		d.t.Errorf("%s lacks the state store", line)
	}
	if code, out := d.run(args...); code != cli.ExitOK && code != cli.ExitFindings {
		d.t.Errorf("%s: exit %d\n%s", line, code, out)
	}
}

func TestAWSAuditPlanFleetAndWebGiveOneVerdict(t *testing.T) {
	for _, tt := range []struct {
		name, sample string
		change       func(*sampleDesk)
		audit, plan  int
		status       inventory.Status
		says         string // in the audit, the plan and the page
	}{
		{"gossip", "gossip-1.35", nil, cli.ExitOK, cli.ExitOK, inventory.ReadyToMigrate, "your own add-ons"},
		{"hybrid", "hybrid-1.36", nil, cli.ExitOK, cli.ExitOK, inventory.ReadyToMigrate, "hybrid"},
		{"classic", "gossip-1.35-classic-lb", nil, cli.ExitOK, cli.ExitOK, inventory.ReadyToMigrate, "Classic Load Balancer"},
		{"migrated", "none-1.36", nil, cli.ExitFindings, cli.ExitOK, inventory.Ready, "None"},
		{"no balancer", "gossip-1.35-no-lb", nil, cli.ExitFindings, cli.ExitRefused, inventory.Blocked, "--create-balancer"},
		{"no endpoints", "hybrid-1.36-empty-endpoints", nil, cli.ExitFindings, cli.ExitOK, inventory.Blocked, "Not ready to migrate: 1 blocker."},
		{"budget", "gossip-1.35", (*sampleDesk).blockDrain, cli.ExitFindings, cli.ExitRefused, inventory.Blocked, "MU710"},
		{"expired marker", "gossip-1.35", (*sampleDesk).expireEtcdMarker, cli.ExitFindings, cli.ExitRefused, inventory.Blocked, "MU716"},
		{"spare volume", "gossip-1.35", (*sampleDesk).copyEtcdVolume, cli.ExitFindings, cli.ExitRefused, inventory.Blocked, "MU717"},
		{"no kubeconfig", "gossip-1.35", func(d *sampleDesk) { d.t.Setenv("KUBECONFIG", os.DevNull) }, cli.ExitFailed, cli.ExitOK, inventory.ReadyToMigrate, "the kubeconfig has no context"},
		{"None is only set", "gossip-1.35", func(d *sampleDesk) { d.edit(store.Paths(d.name).Config(), `(dns:\s+type:) Private`, "$1 None") },
			cli.ExitOK, cli.ExitOK, inventory.ReadyToMigrate, "None is set but not applied. Do not run kops update."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newSampleDesk(t, tt.sample)
			if tt.change != nil {
				tt.change(d)
			}
			auditCode, audited := d.audit()
			planCode, planned := d.run("plan", "cluster", d.name, "--state", emulatedState)
			row := d.fleetRow()
			page := d.webPage(row)
			if auditCode != tt.audit || planCode != tt.plan || row.Status != tt.status || row.CanStart != (auditCode == cli.ExitOK) {
				t.Errorf("the audit exits with %d, the plan with %d; the fleet has %s, can start: %v\n%s\n%s", auditCode, planCode, row.Status, row.CanStart, audited, planned)
			}
			if !strings.Contains(audited, row.Verdict[0]) || !strings.Contains(page, row.Verdict[0]) {
				t.Errorf("the fleet's verdict %q is not that of the audit and the page:\n%s\n%s", row.Verdict[0], audited, page)
			}
			for what, text := range map[string]string{"audit": audited, "plan": planned, "page": page} {
				if !strings.Contains(strings.Join(strings.Fields(text), " "), tt.says) {
					t.Errorf("the %s lacks %q:\n%s", what, tt.says, text)
				}
			}
			if tt.status != inventory.Ready && strings.Contains(planned, "None -> None") || strings.Contains(page, "pass --") {
				t.Errorf("the plan starts from None, or the page names a flag that muster web lacks:\n%s\n%s", planned, page)
			}
			_, fleet := d.run("fleet", "audit", "--state", emulatedState, "--no-probes")
			commands := slices.Concat(printedCommand.FindAllStringSubmatch(audited+fleet, -1), pageCommand.FindAllStringSubmatch(page, -1))
			if tt.status != inventory.Ready && len(commands) < 3 {
				t.Errorf("only the commands %q were found in\n%s%s", commands, audited, fleet)
			}
			for _, match := range commands {
				if line := htmlTag.ReplaceAllString(match[1], ""); strings.HasPrefix(line, "muster ") {
					d.paste(line)
				}
			}
		})
	}
}

func TestAWSTheAuditPassesOnlyWhatKopsAccepts(t *testing.T) {
	const refusesLimited = `*--instance-group-roles*) echo 'W1229 executor.go:141] error running task "NetworkLoadBalancer/api" (9m59s remaining to succeed): ` +
		`network load balancers do not support detaching subnets'; exit 1;;`
	d := newSampleDesk(t, "gossip-1.35")
	check := func(code int, says string) {
		t.Helper()
		if got, out := d.audit(); got != code || !strings.Contains(strings.Join(strings.Fields(out), " "), says) || strings.Contains(out, "Ready to migrate") != (code == cli.ExitOK) {
			t.Errorf("exit code %d, want %d and %q:\n%s", got, code, says, out)
		}
	}
	d.downloadKops(`update*) echo 'Error: completed cluster failed validation: spec.foo: Forbidden: bar'; exit 1;;`)
	check(cli.ExitFindings, "refuses the spec")
	d.downloadKops(`update*) echo 'Error: AccessDenied'; exit 1;;`)
	check(cli.ExitFailed, "AccessDenied")
	d.downloadKops(refusesLimited)
	check(cli.ExitFindings, "spec.api.loadBalancer.subnets")
	d.must(os.Remove(filepath.Join(d.bin, cachedKops)))
	check(cli.ExitFailed, "--dry-run --download-kops")

	d.downloadKops(refusesLimited) // of which Terraform needs none
	for _, key := range []string{store.Paths(d.name).Config(), store.Paths(d.name).CompletedSpec()} {
		d.edit(key, `(?m)^spec:\n`, "spec:\n  target: {terraform: {}}\n")
	}
	check(cli.ExitOK, "")
}

// The kops in PATH is 1.37, and fails.
func TestAWSPrintedFixesRunTheRightKopsAndContext(t *testing.T) {
	d := newSampleDesk(t, "gossip-1.35")
	d.blockDrain()
	d.useOldImage()
	if _, out := d.audit(); strings.Count(out, "muster migrate downloads it") != 1 || !strings.Contains(out, " kops-"+d.seen.Version+" update cluster") {
		t.Errorf("the audit does not say how to get kOps %s:\n%s", d.seen.Version, out)
	}
	d.install("my cache/muster/kops/kops-"+d.seen.Version, `case "$*" in *"--name `+d.name+` --state `+emulatedState+`"*) ;; *) exit 1; esac`)
	d.install("kubectl", `[ "$1 $2" = "--context `+d.name+`" ]`)
	_, out := d.audit()
	blockers, _, _ := strings.Cut(out, "WHAT TO EXPECT")
	commands := printedCommand.FindAllStringSubmatch(strings.ReplaceAll(blockers, "&&\n", "&&"), -1)
	if len(commands) != 3 {
		t.Errorf("%d commands; want a chain for the image, and 2 for the budget:\n%s", len(commands), blockers)
	}
	for _, match := range commands {
		if out, err := exec.CommandContext(t.Context(), "sh", "-c", match[1]).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", match[1], err, out)
		}
	}
}

// The kops in PATH is 1.37, which does not find a Classic Load Balancer.
func TestAWSTheAdvisedExportDoesNotRunTheKopsInPath(t *testing.T) {
	d := newSampleDesk(t, "gossip-1.35-classic-lb")
	file := filepath.Join(t.TempDir(), "plan.yaml")
	d.run("plan", "cluster", d.name, "--state", emulatedState, "-o", file)
	d.expireCredentials()
	for _, args := range [][]string{{"migrate", d.name, "--dry-run"}, {"reconcile", "cluster", d.name, "--plan", file, "--yes"}} {
		_, out := d.run(append(args, "--state", emulatedState)...)
		want := cachedKops + "' export kubeconfig --name " + d.name + " --state " + emulatedState + " --admin"
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("muster %s lacks %s:\n%s", args, want, out)
		}
	}
}

// The machine has only kOps 1.37. Muster has no checksum of kOps 1.35.99, so it accepts the mirror's.
func TestAWSMigrateDownloadsTheKopsThatExportsAKubeconfig(t *testing.T) {
	const version, kopsScript = "1.35.99", "#!/bin/sh\n[ $1 = version ] && echo 1.35.99 || echo $1 $2\n"
	d := newSampleDesk(t, "gossip-1.35-classic-lb")
	d.edit(store.Paths(d.name).KopsVersion(), `.+`, version)
	d.must(os.Remove(filepath.Join(d.bin, cachedKops)))
	d.expireCredentials()
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".sha256") {
			fmt.Fprintf(w, "%x\n", sha256.Sum256([]byte(kopsScript)))
		} else {
			fmt.Fprint(w, kopsScript)
		}
	}))
	defer mirror.Close()

	args := []string{"migrate", d.name, "--state", emulatedState, "--dry-run", "--to-kops", "1.37", "--kops-mirror", mirror.URL}
	if code, out := d.run(args...); code != cli.ExitUsage || !strings.Contains(out, "install kOps 1.35") {
		t.Errorf("without --download-kops, the exit code is %d:\n%s", code, out)
	}
	code, out := d.run(append(args, "--download-kops")...)
	_, export, _ := strings.Cut(out, "run: ")
	if ran, err := exec.CommandContext(t.Context(), "sh", "-c", export).Output(); code != cli.ExitUsage || string(ran) != "export kubeconfig\n" {
		t.Errorf("the exit code is %d, and the advised command prints %q, %v:\n%s", code, ran, err, out)
	}
}

// expireCredentials makes the default kubeconfig one whose credentials the API server rejects.
func (d *sampleDesk) expireCredentials() {
	kubeconfig := fmt.Appendf(nil, "clusters: [{name: c, cluster: {server: %q}}]\ncontexts: [{name: %s, context: {cluster: c}}]\n", unauthorized(d.t), d.name)
	d.must(os.WriteFile(os.Getenv("KUBECONFIG"), kubeconfig, 0o600))
}

// unauthorized returns the URL of an API server that rejects all credentials.
func unauthorized(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	t.Cleanup(server.Close)
	return server.URL
}

// After each update, a run has to know that a new node would join.
func TestAWSARunDoesNotStartWhileItIsUnknownWhetherNodesJoin(t *testing.T) {
	d := newSampleDesk(t, "gossip-1.35")
	cfg, err := config.LoadDefaultConfig(t.Context())
	d.must(err)
	api, role := iam.NewFromConfig(cfg), "nodes."+d.name
	_, err = api.DeleteRolePolicy(t.Context(), &iam.DeleteRolePolicyInput{RoleName: &role, PolicyName: &role})
	d.must(err)
	attach := func(name, condition string) {
		created, err := api.CreatePolicy(t.Context(), &iam.CreatePolicyInput{
			PolicyName: &name, PolicyDocument: new(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"` + condition + `}]}`),
		})
		d.must(err)
		_, err = api.AttachRolePolicy(t.Context(), &iam.AttachRolePolicyInput{RoleName: &role, PolicyArn: created.Policy.Arn})
		d.must(err)
	}
	dryRun := func() (code int, output string) {
		file := filepath.Join(t.TempDir(), "plan.yaml")
		if code, out := d.run("plan", "cluster", d.name, "--state", emulatedState, "-o", file); code != cli.ExitOK {
			t.Fatalf("the plan exits with %d:\n%s", code, out)
		}
		return d.run("reconcile", "cluster", d.name, "--state", emulatedState, "--plan", file, "--kops", filepath.Join(d.bin, cachedKops))
	}

	attach("in-the-vpc", `,"Condition":{"StringEquals":{"aws:SourceVpc":"vpc-1"}}`)
	if code, out := dryRun(); code != cli.ExitRefused || !strings.Contains(strings.Join(strings.Fields(out), " "), "without a condition") {
		t.Errorf("the dry run exits with %d; want a refusal with a fix:\n%s", code, out)
	}
	attach("anywhere", "")
	if code, out := dryRun(); code != cli.ExitOK {
		t.Errorf("after the fix, the dry run exits with %d:\n%s", code, out)
	}
}
