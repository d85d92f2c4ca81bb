// Package awstest provides an emulated AWS for tests: moto's server in its own process, with a kOps cluster that is built
// through AWS's API, or a sample of a cluster that a real kOps built.
//
// It needs python3 with moto; see [fixture.Python].
package awstest

import (
	"bufio"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// truths are what AWS does and moto does not, aging is what it does to old clusters, delays are its eventual consistency, and etcdManager
// is what a cluster's etcd-manager does in AWS; emulator serves all four.
var (
	//go:embed aging.py
	aging string
	//go:embed delays.py
	delays string
	//go:embed etcdmanager.py
	etcdManager string
	//go:embed truths.py
	truths string
	//go:embed emulator.py
	emulator string
)

// Region is where the emulator's clusters are.
const Region = "us-east-1"

// Start empties the emulated AWS, points the environment at it, and returns its URL. One process, which ends with the test
// binary, serves all its tests, one after another.
func Start(t testing.TB) string {
	t.Helper()
	python, err := findPython()
	if err != nil {
		fixture.Missing(t, "%v", err)
	}
	shared.once.Do(func() { shared.emulator, shared.err = NewEmulator(python) })
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	Reset(t, shared.emulator.URL)
	Environ(t, shared.emulator.URL)
	return shared.emulator.URL
}

var findPython = sync.OnceValues(fixture.Python)

// shared is the emulator of all tests in this process, because one takes seconds to start.
var shared struct {
	once     sync.Once
	emulator *Emulator
	err      error
}

// Emulator is a running emulated AWS. It ends with this process at the latest.
type Emulator struct {
	URL string

	cmd   *exec.Cmd
	input io.Closer // the emulator ends when this is closed
}

// NewEmulator starts an emulator with the interpreter of [fixture.Python] and additional environment variables. Tests use [Start].
func NewEmulator(python string, env ...string) (*Emulator, error) {
	return NewEmulatorWithRules(python, etcdManager, env...)
}

// NewEmulatorWithRules is [NewEmulator] with other Python code in place of etcdmanager.py.
func NewEmulatorWithRules(python, rules string, env ...string) (*Emulator, error) {
	cmd := exec.Command(python, "-c", truths+aging+rules+delays+emulator)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the AWS emulator: %w", err)
	}
	e := &Emulator{cmd: cmd, input: in}
	line, err := bufio.NewReader(out).ReadString('\n')
	port, bad := strconv.Atoi(strings.TrimSpace(line))
	if err != nil || bad != nil {
		e.Close()
		return nil, fmt.Errorf("the AWS emulator printed %q instead of its port: %w", line, errors.Join(err, bad))
	}
	e.URL = fmt.Sprintf("http://127.0.0.1:%d", port)
	return e, nil
}

// Close stops the emulator.
func (e *Emulator) Close() {
	e.input.Close()
	_ = e.cmd.Wait() // it reports its errors on standard error
}

// Variables returns the environment that points the SDK and kOps at an endpoint, with test credentials. The SDK looks for its
// configuration files in dir, instead of the user's.
func Variables(endpoint, dir string) map[string]string {
	return map[string]string{
		"AWS_ENDPOINT_URL":            endpoint,
		"S3_ENDPOINT":                 endpoint,
		"AWS_REGION":                  Region,
		"S3_REGION":                   Region,
		"AWS_ACCESS_KEY_ID":           "test",
		"AWS_SECRET_ACCESS_KEY":       "test",
		"S3_ACCESS_KEY_ID":            "test",
		"S3_SECRET_ACCESS_KEY":        "test",
		"AWS_EC2_METADATA_DISABLED":   "true",
		"AWS_CONFIG_FILE":             filepath.Join(dir, "config"),
		"AWS_SHARED_CREDENTIALS_FILE": filepath.Join(dir, "credentials"),
	}
}

// Environ sets [Variables] for this process and its children.
func Environ(t testing.TB, endpoint string) {
	t.Helper()
	for name, value := range Variables(endpoint, t.TempDir()) {
		t.Setenv(name, value)
	}
	for _, name := range []string{"AWS_PROFILE", "AWS_SESSION_TOKEN"} {
		t.Setenv(name, "")    // so that it is restored
		_ = os.Unsetenv(name) // fails for names no system has
	}
}

// Reset empties the AWS at url.
func Reset(t testing.TB, url string) {
	t.Helper()
	client := http.Client{Timeout: time.Minute}
	r, err := client.Post(url+"/moto-api/reset", "text/plain", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusOK {
		t.Fatalf("reset of the AWS emulator: %s", r.Status)
	}
}
