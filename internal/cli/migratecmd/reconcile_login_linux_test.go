package migratecmd

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/s3"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/testing/ssotest"
)

// A loginRun is a run with an SSO profile, whose next step has one action. Its first attempt is the test's, and the second succeeds.
type loginRun struct {
	*terminalRun
	sso      *ssotest.Center
	ctx      context.Context
	bucket   store.Store
	attempts int
}

func newLoginRun(t *testing.T, next plan.StepID) *loginRun {
	r := &loginRun{terminalRun: newTerminalRun(t, next), sso: ssotest.New(t, time.Hour, 0)}
	server := httptest.NewServer(r.sso.Before(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	t.Cleanup(server.Close)
	r.sso.Environ(server.URL)

	r.ctx, r.interrupt = context.WithCancel(awslogin.NewContext(t.Context()))
	var err error
	r.bucket, err = s3.Open(r.ctx, s3.Config{Bucket: "kops-state"})
	r.must(err)

	r.must(r.play("start"))
	r.must(r.play(runstate.EndedInterrupted))
	return r
}

// Actions has none for later steps, nor after the second attempt.
func (r *loginRun) Actions(context.Context, plan.Planned) ([]reconcile.Action, error) {
	if r.attempts > 1 {
		return nil, nil
	}
	return []reconcile.Action{r.action}, nil
}

func (r *loginRun) firstAttempt(fail func() error) error {
	if r.attempts++; r.attempts == 1 {
		return fail()
	}
	return nil
}

// loseCredentials ends the login and all its sessions, and returns what a call then says.
func (r *loginRun) loseCredentials() error {
	r.sso.EndLogin()
	r.sso.ExpireSessions()
	_, err := r.bucket.Get(r.ctx, "config")
	return err
}

// signedStore writes only while the bucket can be reached.
type signedStore struct {
	store.Store
	bucket store.Store
}

func (s signedStore) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	if _, err := s.bucket.Get(ctx, key); err != nil {
		return "", err
	}
	return s.Store.Put(ctx, key, data, old)
}

// start runs the plan up to its next approval. It returns a function that waits for the result.
func (r *loginRun) start(s console.Streams) (wait func() (reconcile.Result, error)) {
	history, err := runner.ReadHistory(r.ctx, r.store, r.file)
	r.must(err)
	checks := checkReporter{r.m.reporter(s), s.BeginWait("Checking the cluster")}
	opened, err := runner.Open(r.ctx, runner.Request{
		History: history, Store: signedStore{r.store, r.bucket}, Direction: journal.Forward, Owner: "ada", Wait: true, EndForApproval: true,
		Lab: &runner.Lab{Executor: r},
	}, runner.BackendsOf(r.ctx), checks)
	checks.wait.End()
	r.must(err)

	var result reconcile.Result
	run, ended := openRun{Runner: opened, history: withLocalFlags(history)}, make(chan error, 1)
	go func() {
		var err error
		result, err = r.m.runAcrossLogins(r.ctx, s, run, run.Consent())
		ended <- r.m.finish(r.ctx, s, run, result, err)
	}()
	return func() (reconcile.Result, error) {
		err := <-ended
		return result, err
	}
}

func (r *loginRun) entries() int {
	history, err := runner.ReadHistory(r.t.Context(), r.store, r.file)
	r.must(err)
	return history.Entries
}

const loginScreen = `The AWS login has ended: no AWS credentials for profile platform
  (InvalidGrantException).
Log in again, in another terminal:
  aws sso login --profile platform

Muster waits for up to 1 h, changes nothing meanwhile, and then goes on.
Ctrl-C ends the wait.`

func TestARunWaitsForTheLoginAndGoesOn(t *testing.T) {
	for name, fail := range map[string]func(*loginRun) error{
		"its own credentials have expired": (*loginRun).loseCredentials,
		"only kOps lacks the login": func(r *loginRun) error {
			r.sso.EndLogin()
			return errors.New("kops update: exit status 1: operation error S3: GetObject, get identity: get credentials: failed to refresh cached credentials")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLoginRun(t, plan.StepRollWorkers)
			r.update(func() error { return r.firstAttempt(func() error { return fail(r) }) })
			wait := r.start(r.m.s)
			r.term.WantScreen("The run has stopped in step 3 (roll-workers).\n" + halfDone + "Get new credentials first. {{.*}}\n" + anyLines + loginScreen)

			r.sso.LogIn()
			if result, err := wait(); result.Prompt == nil || r.attempts != 2 {
				t.Errorf("after %d attempts the run ends with %+v, %v; want the next approval\n%s", r.attempts, result, err, r.term)
			}
		})
	}
}

func TestTheWaitForALoginSaysThatTheControlPlaneIsAtRisk(t *testing.T) {
	r := newLoginRun(t, plan.StepRollControlPlane)
	r.roll(func(s reconcile.Supervisor) error {
		return errors.Join(s.Terminating("i-0a1", "it was drained"), r.loseCredentials())
	})
	wait := r.start(r.m.s)
	r.term.WantScreen("THIS IS URGENT: a control-plane node may be down{{(.*\n)+}}Muster has asked the cloud to terminate i-0a1{{(.*\n)+}}" + loginScreen)

	r.interrupt()
	if _, err := wait(); !errors.Is(err, context.Canceled) {
		t.Errorf("after an interrupt: %v", err)
	}
	r.term.WantScreen("Interrupted in step 4 {{(.*\n)+}}THIS IS URGENT{{(.*\n)+}}" + goOn)
}

func TestARunThatAnotherProcessHasLockedMeanwhileDoesNotGoOn(t *testing.T) {
	r := newLoginRun(t, plan.StepRollWorkers)
	r.do(func(context.Context) error { return r.firstAttempt(r.loseCredentials) })
	wait := r.start(r.m.s)
	r.term.WantScreen(loginScreen)

	_, err := lock.Break(t.Context(), r.store, runstate.LockKey(r.m.Name))
	r.must(err)
	before := r.entries()
	r.sso.LogIn()
	_, err = wait()
	if !errors.Is(err, lock.ErrTaken) || !errors.As(err, new(*reconcile.UnfinishedError)) || r.attempts != 1 || r.entries() != before {
		t.Errorf("%v, after %d attempts and %d more entries", err, r.attempts, r.entries()-before)
	}
}

func TestAnotherFailureIsNotPassedOverBecauseTheLoginHasEnded(t *testing.T) {
	r := newLoginRun(t, plan.StepRollWorkers)
	r.do(func(context.Context) error {
		r.sso.EndLogin()
		return errors.New("i-0b2 has not registered")
	})
	if _, err := r.start(r.m.s)(); err == nil || !strings.Contains(err.Error(), "i-0b2 has not registered") {
		t.Errorf("the run ends with %v", err)
	}
}

func TestALoginThatEndsDuringAQuestionIsAwaitedBeforeTheRun(t *testing.T) {
	r := newLoginRun(t, plan.StepRollWorkers)
	r.attempts = 2
	r.sso.EndLogin()
	before := r.entries()
	wait := r.start(r.m.s)
	r.term.WantScreen(loginScreen)
	if r.entries() != before {
		t.Error("the run has begun without a login")
	}

	r.sso.LogIn()
	if result, err := wait(); result.Prompt == nil {
		t.Errorf("the run ends with %+v, %v; want the next approval", result, err)
	}
}

func TestACredentialProcessRunsAgainWhenTheOperatorSaysSo(t *testing.T) {
	r := newLoginRun(t, plan.StepRollWorkers)
	output := filepath.Join(t.TempDir(), "credentials.json")
	t.Setenv("PATH", "/bin:/usr/bin")
	r.must(os.WriteFile(os.Getenv("AWS_CONFIG_FILE"), []byte("[profile platform]\ncredential_process = cat "+output+" 2>/dev/null\n"), 0o600))
	ctx := awslogin.NewContext(t.Context())
	if _, err := s3.Open(ctx, s3.Config{Bucket: "kops-state"}); err == nil {
		t.Fatal("there are credentials")
	}

	ended := make(chan error, 1)
	go func() { ended <- awaitLoginIfEnded(ctx, r.m.s, true) }()
	r.term.Answer(`^Press Enter`, "")
	r.term.Expect(`^Press Enter`)
	r.must(os.WriteFile(output, []byte(`{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "key"}`), 0o600))
	r.term.Type("\n")
	r.must(<-ended)
}

func TestACredentialProcessCanAskForAnMFACodeDuringARun(t *testing.T) {
	r := newLoginRun(t, plan.StepRollWorkers)
	script, tty := filepath.Join(t.TempDir(), "credentials"), r.m.s.In.(*os.File)
	t.Setenv("PATH", "/bin:/usr/bin")
	r.must(os.WriteFile(os.Getenv("AWS_CONFIG_FILE"), []byte("[profile platform]\ncredential_process = sh "+script+"\n"), 0o600))
	const credentials = `echo '{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "key"}'`
	r.must(os.WriteFile(script, []byte(credentials), 0o600))

	stdin, stderr := os.Stdin, os.Stderr // which the SDK gives to the program
	os.Stdin, os.Stderr = tty, tty
	t.Cleanup(func() { os.Stdin, os.Stderr = stdin, stderr })

	var err error
	r.ctx = awslogin.NewContext(r.ctx)
	r.bucket, err = s3.Open(r.ctx, s3.Config{Bucket: "kops-state"})
	r.must(err)

	asks, renewed := make(chan struct{}), make(chan error, 1)
	r.do(func(ctx context.Context) error {
		r.attempts = 2
		<-asks
		renewed <- awslogin.FromContext(r.ctx).Check(ctx)
		<-ctx.Done()
		return ctx.Err()
	})
	wait := r.start(r.m.s)
	r.term.AwaitPasteMode()

	r.must(os.WriteFile(script, []byte(`sleep 0.2; echo "MFA code:" >&2; read code; [ "$code" = 123456 ] && `+credentials), 0o600))
	close(asks)
	r.term.Expect(`^MFA code:`)
	r.term.Paste("123456")
	r.term.Type("\n")
	r.must(<-renewed)

	r.term.AwaitPasteMode()
	r.term.Type("p")
	r.term.Expect(`pausing after the current action`)
	r.interrupt()
	_, _ = wait()
}

func TestTheWaitForALoginHasADeadline(t *testing.T) {
	r := newLoginRun(t, plan.StepRollWorkers)
	r.must(os.RemoveAll(filepath.Join(r.sso.Home, ".aws", "sso"))) // so that no attempt needs the network

	synctest.Test(t, func(t *testing.T) {
		ctx := awslogin.NewContext(t.Context())
		_, err := s3.Open(ctx, s3.Config{Bucket: "kops-state"})
		missing, _ := errors.AsType[*awslogin.Error](err)

		began := time.Now()
		if err := awaitLogin(ctx, console.Streams{Err: io.Discard}, missing, ""); !errors.Is(err, missing) || time.Since(began) != loginTimeout {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestWithoutATerminalARunStopsWithOneError(t *testing.T) {
	r := newLoginRun(t, plan.StepRollWorkers)
	r.do(func(context.Context) error { return r.loseCredentials() })
	result, err := r.start(console.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard})()

	const want = "stopped in step 3 (roll-workers): no AWS credentials for profile platform (InvalidGrantException); log in with: aws sso login --profile platform\n\n" +
		calm + "Get new credentials, and continue.\n"
	if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), "  resume       muster migrate ") || result.Stop.Cause != runstate.CauseDenied {
		t.Errorf("the cause is %q, and the error:\n%v", result.Stop.Cause, err)
	}
}
