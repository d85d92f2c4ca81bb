package migratecmd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
)

// savedEditsOptions are the flags of muster reconcile saved-edits.
type savedEditsOptions struct {
	runFlags
	ofRun   string
	options runner.Options
}

func newReconcileSavedEdits(s console.Streams) *cobra.Command {
	var o savedEditsOptions
	cmd := &cobra.Command{
		Use:   "saved-edits NAME",
		Short: "Get the objects that a run has saved before it undid your edits",
		Long: `Before an update undoes an edit of one of kOps's add-ons, a run saves the object in the
state store. saved-edits writes those objects to the directory saved-edits-RUN, which
only you can read. They may have secrets.

Do not apply a saved object, since that would downgrade the add-on. saved-edits also
writes a patch that has only your edits, and prints the kubectl command that applies it.
It changes nothing in the cluster.

  muster reconcile saved-edits atlas.k8s.local

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Resolve(cmd, args); err != nil {
				return err
			}
			return o.getSavedEdits(cmd.Context(), s)
		},
	}

	o.Flags.AddTo(cmd)
	cmd.Flags().StringVar(&o.ofRun, runFlag, "", "the `run` that has saved the objects (default: the current one, or the last)")
	cmd.Flags().StringVar(&o.options.Kubeconfig, "kubeconfig", "", "kubeconfig `file` of the cluster (default: $KUBECONFIG, else ~/.kube/config)")
	cmd.Flags().StringVar(&o.options.Context, contextFlag, "", "`name` of the kubeconfig's context (default: one that leads to the cluster)")
	return cmd
}

// getSavedEdits writes the saved objects first, so that the operator has them even if the cluster cannot be read.
func (o *savedEditsOptions) getSavedEdits(ctx context.Context, s console.Streams) error {
	st, err := o.Open(ctx, s)
	if err != nil {
		return err
	}

	run, err := o.Entries(ctx, st, o.ofRun)
	if err != nil {
		return err
	}

	saved := runner.ReadSavedEdits(ctx, st, run)
	if len(saved) == 0 {
		fmt.Fprintf(s.Out, "Run %s has saved no object.\n", run.ID)
		return nil
	}

	hasCopies := func(edits runner.SavedEdits) bool { return len(edits.Copies) > 0 }
	if !slices.ContainsFunc(saved, hasCopies) {
		return saved[0].Err
	}

	dir := savedDir("saved-edits-" + url.QueryEscape(run.ID))
	written, err := dir.writeCopies(saved)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "Wrote %s to %s.\nThey may have secrets. Do not apply them, since that would downgrade add-ons.\n", humanize.Count(written, "saved object"), dir)

	history, err := runner.HistoryOf(run, 0)
	if err != nil {
		return err
	}

	request := runner.Request{History: history, Store: st, State: o.State, Shell: o.Shell(), Options: o.options}
	target, err := runner.PlanRestorations(ctx, request, runner.BackendsOf(ctx), saved)
	if err != nil {
		// The error is not wrapped, because the other exit codes promise that nothing was written.
		return fmt.Errorf("the patches with your edits are missing, because the cluster could not be read: %v", err)
	}

	return dir.writeRestorations(s.Out, s.Width(), target, saved)
}

// A savedDir is the directory to which saved objects are written.
type savedDir string

// longestName leaves room in a file name's 255 bytes for a suffix, and for that of a temporary file.
const longestName = 223

// file returns the path of one of an object's files. The name of a role may have any character, and any length.
func (d savedDir) file(id addondiff.ID, suffix string) string {
	name := url.QueryEscape(strings.ReplaceAll(id.String(), "/", "_"))
	if len(name) > longestName {
		name = fmt.Sprintf("%.*s_%.4x", longestName-9, name, sha256.Sum256([]byte(name)))
	}
	return filepath.Join(string(d), name+suffix+".yaml")
}

// writeCopies writes each copy without its managers, and counts the objects that it has written. An object's later copies get numbers.
// An object whose file cannot be written gets that error.
func (d savedDir) writeCopies(saved []runner.SavedEdits) (written int, _ error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return 0, console.Usagef("%w; run the command in a directory that you can write to", err)
	}

	for i, edits := range saved {
		isWritten := false
		for n, c := range edits.Copies {
			number := ""
			if n > 0 {
				number = fmt.Sprint("_", n+1)
			}

			if err := writePrivate(d.file(c.Object.ID(), number), c.Object.WithoutManagers()); err != nil {
				saved[i].Err = err
				continue
			}

			isWritten = true
		}

		if isWritten {
			written++
		}
	}

	return written, nil
}

// writeRestorations goes on after an error with one object, and fails at the end.
func (d savedDir) writeRestorations(w io.Writer, width int, t shell.Target, saved []runner.SavedEdits) error {
	failed := 0
	for _, edits := range saved {
		fmt.Fprintf(w, "\n%s\n", console.Cell(edits.Object))

		err := edits.Err
		if err == nil {
			err = d.writeRestoration(w, width, t, edits.Copies[0].Object.ID(), edits.Restoration)
		}
		if err != nil {
			console.PrintAdvice(w, width, "!", "No patch: "+humanize.Line(err.Error()))
			failed++
		}
	}

	if failed > 0 {
		return fmt.Errorf("the patch is missing for %d of %s; remove the cause that is named above, and run the command again", failed, humanize.Count(len(saved), "object"))
	}
	return nil
}

// writeRestoration writes the file that makes an object's edits again, and prints what to do with it.
func (d savedDir) writeRestoration(w io.Writer, width int, t shell.Target, id addondiff.ID, r addondiff.Restoration) error {
	for _, line := range r.LeftOut {
		console.PrintAdvice(w, width, "!", "Left out: "+line+".")
	}
	if len(r.LeftOut) > 0 {
		console.PrintAdvice(w, width, " ", "Your values are in "+d.file(id, "")+".")
	}

	switch {
	case r.Create != nil:
		file := d.file(id, "_create")
		if err := writePrivate(file, r.Create); err != nil {
			return err
		}
		fmt.Fprintf(w, "  To create it again, without the label by which kOps has deleted it:\n    %s\n", t.Kubectl("create --filename %s", file))
	case len(r.Patch) > 0:
		file := d.file(id, "_patch")
		if err := writePrivate(file, r.Patch); err != nil {
			return err
		}
		fmt.Fprintf(w, "  To make your edits again:\n    %s\n", t.Kubectl("patch %s --type json --patch-file %s", drift.KubectlName(id), file))
	case len(r.LeftOut) == 0:
		fmt.Fprintln(w, "  It has your edits.")
	}

	return nil
}

// alteredByYAML matches the characters that package json writes as they are, and that a parser of YAML refuses, drops, or takes for the
// end of a line (YAML 1.1, sections 5.1, 5.2 and 5.4).
var alteredByYAML = regexp.MustCompile(`[\x{7f}-\x{9f}\x{feff}\x{fffe}\x{ffff}]`)

func writePrivate(path string, value any) error {
	data, err := encodeExactly(value)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return atomicfile.Write(path, data, 0o600)
}

// encodeExactly returns a value as kubectl get prints it. If kubectl would not read the same value from that, it returns JSON, which is
// also YAML: kubectl reads a JSON patch as YAML.
func encodeExactly(value any) ([]byte, error) {
	plain, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return nil, err
	}
	escaped := alteredByYAML.ReplaceAllFunc(plain, func(character []byte) []byte {
		return fmt.Appendf(nil, `\u%04x`, bytes.Runes(character)[0])
	})

	var wanted, read any
	readable, err := yaml.JSONToYAML(escaped)
	isReadBack := err == nil && yaml.Unmarshal(readable, &read) == nil && json.Unmarshal(plain, &wanted) == nil
	if isReadBack && reflect.DeepEqual(read, wanted) {
		return readable, nil
	}
	return append(escaped, '\n'), nil
}
