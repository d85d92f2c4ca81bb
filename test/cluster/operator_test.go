//go:build kops && full

package cluster

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/ptytest"
	"github.com/muster-dev/muster/internal/testing/ssotest"
)

// The operator has an SSO profile whose credentials last 30 s, for Muster and for kOps, a clock that is 2 s late, and only the printed
// policy and roles. Both programs use AWS's real host names. The login is that of the real AWS CLI.
func TestAnOperatorWithSSOMigratesAndRollsBackInOneCommand(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.createSpec("--node-count=2")
	sso := ssotest.New(t, 30*time.Second, 2*time.Second)
	account := &restrictedAccount{emulator: s.emulatorHandler()}
	laptop := operatorShell(sso, startHTTPSProxy(t, withBucketInPath(sso.Before(account))))

	laptop.updateCluster(t)
	s.attachExternalTargetGroup()
	laptop.updateCluster(t)
	s.startCreated()
	policy := s.do(0, "iam", "operator-policy", "--changes", "--name", s.name, "--state", stateStore)
	account.policy = awstest.NewPolicyChecker(t, policy, account.emulator)
	before := instances(s.observe().Cloud)

	cmd := exec.Command(binaryPath("muster"), slices.Concat([]string{"migrate", "--kops-before", os.Getenv("KOPS_BEFORE")}, migrateQuickly)...)
	cmd.Dir, cmd.Env = s.dir, append(slices.Clip(laptop), "KUBECONFIG="+s.userWithPrintedRoles("operator", "--changes"))
	term := ptytest.Start(t, cmd)
	s.confirmPlan(term)

	// Muster loses its credentials while it replaces a worker, and the operator is away for longer than the lock lasts.
	term.Expect(`^ +terminating i-`)
	sso.EndLogin()
	sso.ExpireSessions()
	term.Expect(`^The run has stopped in step 7 `)
	printed := term.Expect(`^ +aws `)
	s.awaitExpiryOfLock()
	laptop.logIn(t, printed)

	// The second time, Muster's credentials may last until the next kOps finds no login.
	term.Expect(`^step +8/`)
	sso.EndLogin()
	term.Expect(`^The AWS login has ended`)
	laptop.logIn(t, term.Expect(`^ +aws `))

	term.Answer(`^Replace the control plane\?`, "yes")

	// The third time, the only control-plane node is handing over.
	term.Expect(`^ +terminating i-.* and its successor`)
	sso.EndLogin()
	sso.ExpireSessions()
	term.Expect(`^THIS IS URGENT`)
	laptop.logIn(t, term.Expect(`^ +aws `))

	term.Expect(`^Delete old launch template versions\?`)
	s.wantReplaced(before, cluster.RoleNode)
	s.wantReplaced(before, cluster.RoleControlPlane)
	if !s.observe().Spec.UsesNoneDNS() {
		t.Error("the cluster was not migrated")
	}

	term.Type("rollback\n")
	term.Answer(`^Type the cluster's name to roll back`, s.name)
	term.Expect(`^Rolled back\.`)
	term.WantExit(0)

	if s.observe().Spec.UsesNoneDNS() {
		t.Error("the cluster was not rolled back")
	}
	s.wantTemporaryPolicy(false)
	s.checkKubernetes()
	if strings.Contains(term.String(), ssotest.Secret) {
		t.Error("the terminal shows a secret")
	}
	if !account.policy.WasCalled("s3:PutObject") || !account.policy.WasCalled("elasticloadbalancing:DeleteListener") || account.ofKops.Load() == 0 {
		t.Error("the requests of Muster and of kOps were not told apart")
	}
	issued, expired := sso.Counts()
	t.Logf("%d sessions; %d requests with one that had expired", issued, expired)
}

// A shellEnvironment is that of the operator's terminals.
type shellEnvironment []string

// operatorShell returns this process's environment, with the SSO profile and a proxy in place of the emulator's endpoint and keys.
func operatorShell(sso *ssotest.Center, proxy string) shellEnvironment {
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return ssotest.IsVariableOfAWS(name) || strings.HasSuffix(strings.ToUpper(name), "_PROXY")
	})
	for name, value := range sso.Variables() {
		env = append(env, name+"="+value)
	}
	return append(env, "HTTPS_PROXY="+proxy)
}

func (env shellEnvironment) command(t *testing.T, line string, more ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
	cmd.Env = slices.Concat(env, more)
	return cmd
}

// updateCluster applies the spec with kOps 1.35. With S3_ENDPOINT, kOps would pass that on to the nodes.
func (env shellEnvironment) updateCluster(t *testing.T) {
	t.Helper()
	if out, err := env.command(t, `"$KOPS_BEFORE" update cluster --create-kube-config=false --yes`).CombinedOutput(); err != nil {
		t.Fatalf("kops update cluster: %v\n%s", err, out)
	}
}

// attachExternalTargetGroup adds a target group without kOps's tags to the spec of the workers.
func (s *setup) attachExternalTargetGroup() {
	s.Helper()
	created := s.call("elasticloadbalancing CreateTargetGroup Name=shop Protocol=TCP Port=80 VpcId={vpc/" + s.name + "}")
	arn := regexp.MustCompile(`<TargetGroupArn>([^<]+)`).FindStringSubmatch(created)[1]
	s.call("elasticloadbalancing ModifyTargetGroupAttributes TargetGroupArn=" + arn +
		" Attributes.member.1.Key=deregistration_delay.timeout_seconds Attributes.member.1.Value=5")

	group, file := s.kopsBefore("get", "instancegroup", workerGroup, "-o", "yaml"), filepath.Join(s.TempDir(), "workers.yaml")
	_, spec, _ := strings.Cut(group, "apiVersion:") // after the SDK's warnings
	write(s.T, file, "apiVersion:"+spec+"  externalLoadBalancers:\n  - targetGroupArn: "+arn+"\n")
	s.kopsBefore("replace", "-f", file)
}

// logIn runs a printed command with the real AWS CLI.
func (env shellEnvironment) logIn(t *testing.T, line string) {
	t.Helper()
	path := "PATH=" + binaryPath("e2e/_clients/bin") + ":" + os.Getenv("PATH")
	cmd := env.command(t, line, path, "BROWSER=true", "PYTHONUNBUFFERED=1", "AWS_CA_BUNDLE="+os.Getenv("SSL_CERT_FILE"))
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}

	for lines := bufio.NewScanner(out); lines.Scan(); {
		if page, err := url.Parse(lines.Text()); err == nil && page.Path == "/authorize" {
			signIn(t, page.Query())
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
}

// signIn follows the redirect with which IAM Identity Center ends a sign-in in the browser (RFC 6749, 4.1.2).
func signIn(t *testing.T, request url.Values) {
	t.Helper()
	response, err := http.Get(request.Get("redirect_uri") + "?code=granted&state=" + url.QueryEscape(request.Get("state")))
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
}

// A restrictedAccount holds Muster's requests to the printed policy. Those of kOps need what kops update cluster has always needed.
type restrictedAccount struct {
	policy   *awstest.PolicyChecker
	emulator http.Handler
	ofKops   atomic.Int64
}

func (a *restrictedAccount) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.UserAgent(), aws.SDKName+"/"+aws.SDKVersion+" ") { // kOps has another version
		a.policy.ServeHTTP(w, r)
		return
	}

	a.ofKops.Add(1)
	a.emulator.ServeHTTP(w, r)
}

// awaitExpiryOfLock waits until nobody holds the cluster's lock.
func (s *setup) awaitExpiryOfLock() {
	eventually(s.T, 2*lock.LeaseDuration, "the lock expires", func(ctx context.Context) error {
		state, err := lock.Inspect(ctx, s.store, runstate.LockKey(s.name))
		if err == nil && state.Held(time.Now()) {
			time.Sleep(time.Second)
			return errors.New("it is held")
		}
		return err
	})
}
