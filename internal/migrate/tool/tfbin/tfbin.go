// Package tfbin finds the operator's terraform or tofu and runs it.
//
// It knows nothing of what a plan does to a cluster. Of Terraform's output only progress and errors are passed on, redacted and
// bounded: a plan's differences and a module's outputs may hold secrets.
package tfbin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/subprocess"
	"github.com/muster-dev/muster/internal/shell"
)

// Binary is terraform or tofu, and the root module that it runs in.
type Binary struct {
	// Path is the path of the binary.
	Path string
	// Version is what it reports, such as "OpenTofu v1.11.5".
	Version string
	// Root is the directory of the root module.
	Root string
}

var versionLine = regexp.MustCompile(`(?m)^(?:Terraform|OpenTofu) v(\d+)\.\S+`)

// Find finds a binary by its path, or by its name in PATH, and checks its version. Errors say what to do.
func Find(ctx context.Context, given, root string) (*Binary, error) {
	path, err := exec.LookPath(given)
	if err != nil {
		return nil, fmt.Errorf("no executable at %s; want the path of terraform or tofu, or its name in PATH", given)
	}
	if info, err := os.Stat(root); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("the root module %s is not a directory; check --terraform-root and --target-dir", root)
	}
	b := &Binary{Path: path, Root: root}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := b.runForOutput(ctx, "version")
	if err != nil {
		return nil, fmt.Errorf("%w; is it terraform or tofu?", err)
	}
	switch m := versionLine.FindStringSubmatch(string(out)); {
	case m == nil:
		return nil, fmt.Errorf("%s version prints %q; is it terraform or tofu?", path, humanize.Short(humanize.Line(string(out))))
	case m[1] == "0":
		return nil, fmt.Errorf("%s is %s; want version 1.0 or later", path, m[0])
	default:
		b.Version = m[0]
	}
	return b, nil
}

// Command returns a command line in the root module, for display.
func (b *Binary) Command(args ...string) shell.Line {
	return shell.Command("%s -chdir=%s %s", b.Path, b.Root, args)
}

// Initialized reports whether init has been run in the root module.
func (b *Binary) Initialized() bool {
	data := cmp.Or(os.Getenv("TF_DATA_DIR"), ".terraform")
	if !filepath.IsAbs(data) {
		data = filepath.Join(b.Root, data)
	}
	_, err := os.Stat(data)
	return !errors.Is(err, fs.ErrNotExist)
}

// Init initializes the root module. It upgrades no provider and reconfigures no backend.
func (b *Binary) Init(ctx context.Context) error {
	_, err := b.runForOutput(ctx, "init", "-input=false", "-no-color")
	return err
}

// Resources returns the addresses in the Terraform state.
func (b *Binary) Resources(ctx context.Context) ([]string, error) {
	out, err := b.runForOutput(ctx, "state", "list", "-no-color")
	var failed *RunError
	if errors.As(err, &failed) && strings.Contains(failed.Output, "No state file was found") {
		return nil, nil
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' || r == '\r' }), err
}

// lockTimeout is how long plan and apply wait for the state lock, which an interrupted apply may still hold.
const lockTimeout = "-lock-timeout=2m"

// SavedPlan is a plan in a private temporary directory. It holds secrets.
type SavedPlan struct {
	// JSON is the output of show -json.
	JSON []byte

	binary *Binary
	dir    string
}

// Plan saves a plan of some addresses, or of everything if there are none. The caller calls [SavedPlan.Remove].
func (b *Binary) Plan(ctx context.Context, targets []string, log func(string)) (_ *SavedPlan, err error) {
	temp, err := filepath.Abs(os.TempDir()) // since -chdir changes the directory
	if err != nil {
		return nil, err
	}
	p := &SavedPlan{binary: b}
	if p.dir, err = os.MkdirTemp(temp, "muster-terraform-"); err != nil {
		return nil, fmt.Errorf("create a directory for the Terraform plan: %w", err)
	}
	args := []string{"plan", "-input=false", "-no-color", "-json", lockTimeout, "-out=" + p.file()}
	for _, address := range targets {
		args = append(args, "-target="+address)
	}
	if err = b.runWithLock(ctx, log, args...); err == nil {
		p.JSON, err = b.runForOutput(ctx, "show", "-no-color", "-json", p.file())
	}
	if err != nil {
		p.Remove()
		return nil, err
	}
	return p, nil
}

func (p *SavedPlan) file() (path string) { return filepath.Join(p.dir, "step.tfplan") }

// Apply applies exactly this plan. Terraform refuses it if the state has changed since.
func (p *SavedPlan) Apply(ctx context.Context, log func(string)) error {
	return p.binary.runWithLock(ctx, log, "apply", "-input=false", "-no-color", "-json", lockTimeout, p.file())
}

// Remove deletes the plan's file.
func (p *SavedPlan) Remove() { os.RemoveAll(p.dir) }

// How long a command may take to exit after an interrupt. An apply that is killed loses track of what it was creating, and leaves
// the state locked.
const (
	readGrace = 20 * time.Second
	lockGrace = 10 * time.Minute
)

// runForOutput runs a command that does not lock the state, and returns its standard output.
func (b *Binary) runForOutput(ctx context.Context, args ...string) ([]byte, error) {
	var stdout bytes.Buffer
	stderr := &output{log: func(string) {}}
	cmd := b.command(args)
	cmd.Stdout, cmd.Stderr = &stdout, stderr
	if err := b.runError(ctx, args[0], subprocess.Run(ctx, cmd, readGrace), stderr); err != nil {
		return nil, err
	}
	return stdout.Bytes(), nil
}

// runWithLock runs a command that locks the state, and logs its progress.
func (b *Binary) runWithLock(ctx context.Context, log func(string), args ...string) error {
	out := &output{log: log}
	return b.runError(ctx, args[0], subprocess.RunGracefully(ctx, b.command(args), out, lockGrace), out)
}

func (b *Binary) command(args []string) *exec.Cmd {
	cmd := exec.Command(b.Path, append([]string{"-chdir=" + b.Root}, args...)...)
	cmd.Env = append(os.Environ(), "TF_IN_AUTOMATION=1", "CHECKPOINT_DISABLE=1")
	return cmd
}
