package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/specchange"
)

// The formats of spec changes.
const (
	asYAML = "yaml"
	asHCL  = "hcl"
	asDiff = "diff"
	// asDefault is a diff if there are files, else YAML.
	asDefault = "auto"
)

// specChangesOptions say how spec changes are printed.
type specChangesOptions struct {
	format string // empty if they are not asked for
	files  []string
}

// chooseFormat checks the format, which has the given flag, and fills in its default.
func (o *specChangesOptions) chooseFormat(flag string) error {
	hasFiles := len(o.files) > 0 && !slices.ContainsFunc(o.files, isStream)
	switch {
	case o.format == "":
	case o.format == asDefault && hasFiles:
		o.format = asDiff
	case o.format == asDefault:
		o.format = asYAML
	case !slices.Contains([]string{asYAML, asHCL, asDiff}, o.format):
		return console.Usagef("%s %q; want yaml, hcl or diff", flag, o.format)
	case o.format == asDiff && !hasFiles:
		return console.Usagef("a diff needs the manifests as regular files; name each with -f")
	}
	return nil
}

// isStream reports whether a file is standard input or a pipe, to which no diff can be applied.
func isStream(name string) bool {
	info, err := os.Stat(name)
	return name == console.Stdin || err == nil && !info.Mode().IsRegular()
}

// print writes the changes to standard output, and reports whether there were any.
func (o specChangesOptions) print(ctx context.Context, s console.Streams, changes specchange.Changes) (printed bool, err error) {
	var text string
	switch o.format {
	case asHCL:
		text = changes.HCL()
	case asYAML:
		text, err = changes.YAML()
	default:
		text, err = o.diff(ctx, s, changes)
	}
	switch {
	case err != nil:
		return false, err
	case changes.IsEmpty():
		fmt.Fprintln(s.Err, "muster: the plan does not change the spec")
	case text == "" && len(changes.Pending) == 0:
		fmt.Fprintln(s.Err, "muster: the manifests already have every change")
	}
	_, err = io.WriteString(s.Out, text)
	return text != "", err
}

func (o specChangesOptions) diff(ctx context.Context, s console.Streams, changes specchange.Changes) (string, error) {
	dir, paths, err := relativePaths(o.files)
	if err != nil {
		return "", err
	}
	files := make([]specchange.File, len(paths))
	for i, name := range o.files {
		files[i].Path = paths[i]
		if files[i].Data, err = s.ReadFile(ctx, name); err != nil {
			return "", console.Usagef("cannot read the cluster's manifest: %w", err)
		}
	}
	diff, err := changes.Diff(files)
	if err != nil {
		return "", console.Usagef("cannot make a diff: %w; give all manifests with -f, or ask for the format yaml and edit by hand", err)
	}
	for _, text := range changes.Pending {
		warnf(s.Err, "not in the diff: %s", text)
	}
	if dir != "" && diff != "" {
		fmt.Fprintf(s.Err, "muster: the diff's paths are relative to %s; run git apply or patch -p1 there\n", dir)
	}
	return diff, nil
}

// relativePaths returns the paths of files as a diff has them: git apply and patch refuse one that leaves their directory. They are
// relative to the working directory if it has them all, and dir is then empty. Otherwise dir is the files' nearest common parent.
func relativePaths(files []string) (dir string, paths []string, err error) {
	working, err := os.Getwd()
	if err != nil {
		return "", nil, err
	}
	absolute := slices.Clone(files)
	for i, name := range absolute {
		if !filepath.IsAbs(name) {
			absolute[i] = filepath.Join(working, name)
		}
	}
	if paths, ok := pathsBelow(working, absolute); ok {
		return "", paths, nil
	}
	for dir = filepath.Dir(absolute[0]); ; dir = filepath.Dir(dir) {
		if paths, ok := pathsBelow(dir, absolute); ok {
			return dir, paths, nil
		}
		if dir == filepath.Dir(dir) {
			return "", nil, console.Usagef("the manifests are on different volumes; put them into one directory")
		}
	}
}

// pathsBelow returns the paths of files relative to dir, with slashes, and whether all of them are below it.
func pathsBelow(dir string, files []string) (paths []string, ok bool) {
	for _, name := range files {
		path, err := filepath.Rel(dir, name)
		if err != nil || !filepath.IsLocal(path) {
			return nil, false
		}
		paths = append(paths, filepath.ToSlash(path))
	}
	return paths, true
}

// addTo adds --spec-changes to muster plan.
func (o *specChangesOptions) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.format, "spec-changes", "", "print the plan's changes to the spec, in a `format`: yaml, hcl (terraform-provider-kops), or diff, the default with -f")
	cmd.Flags().Lookup("spec-changes").NoOptDefVal = asDefault
}

// specChangesExpectation tells the reader of a plan about its spec changes.
func specChangesExpectation(changes specchange.Changes) audit.Expectation {
	return audit.Expectation{Topic: "Spec changes", Text: "the plan edits " + changes.Summary() + ". If you keep the spec in git or in " +
		"terraform-provider-kops, change it there too, or the next kops replace or terraform apply undoes that. --spec-changes prints the change"}
}

func newReconcileSpecChanges(s console.Streams) *cobra.Command {
	var (
		run reconcileOptions
		o   specChangesOptions
	)
	cmd := &cobra.Command{
		Use:   "spec-changes NAME [-f MANIFEST]",
		Short: "Print a run's changes to the spec, for a copy in git or in Terraform",
		Long: `spec-changes prints what the cluster's run changes in the specs of the cluster and
its instance groups; after a rollback, the reverse. Make the same change wherever
you keep the spec. Otherwise the next kops replace, or the next apply of
terraform-provider-kops, undoes it. The command changes nothing.

  muster reconcile spec-changes atlas.k8s.local
  muster reconcile spec-changes atlas.k8s.local -o hcl
  muster reconcile spec-changes atlas.k8s.local -f cluster.yaml > spec.patch

With -f it prints a diff for git apply, and exits with code 3 unless the manifests
have every change.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := run.resolve(cmd, args); err != nil {
				return err
			}
			if o.format == "" {
				return console.Usagef("-o is empty; want yaml, hcl or diff")
			}
			if len(o.files) > 0 && o.format == asDefault {
				o.format = asDiff
			}
			if err := o.chooseFormat("-o"); err != nil {
				return err
			}
			changes, err := run.readSpecChanges(cmd.Context(), s)
			if err != nil {
				return err
			}
			printed, err := o.print(cmd.Context(), s, changes)
			if err == nil && o.format == asDiff && (printed || len(changes.Pending) > 0) {
				return console.Findings{Err: errors.New("the manifests lack changes of the run, which kops replace would undo")}
			}
			return err
		},
	}
	run.Flags.AddTo(cmd)
	cmd.Flags().StringVar(&run.plan, "plan", "", "plan `file` (default: the plan of the cluster's run)")
	cmd.Flags().StringArrayVarP(&o.files, "filename", "f", nil, "your `manifest`, to print a diff of; repeatable")
	cmd.Flags().StringVarP(&o.format, "output", "o", asDefault, "`format`: yaml, hcl (terraform-provider-kops), diff, or auto: diff with -f, else yaml")
	console.Choices(cmd, "output", asDefault, asYAML, asHCL, asDiff)
	return cmd
}

// readSpecChanges returns the spec changes of the plan of --plan, or of the cluster's run.
func (o *reconcileOptions) readSpecChanges(ctx context.Context, s console.Streams) (specchange.Changes, error) {
	st, err := o.Open(ctx, s)
	if err != nil {
		return specchange.Changes{}, err
	}
	file, err := o.planFile(ctx, s, st)
	if err != nil {
		return specchange.Changes{}, err
	}
	past, err := readHistory(ctx, st, file)
	if err != nil {
		return specchange.Changes{}, err
	}
	now, err := readCurrentSpec(ctx, st, o.Name)
	if err != nil {
		return specchange.Changes{}, err
	}
	return specchange.AfterRollback(file.Plan, stepsKept(file, past.status), now)
}

// stepsKept returns how many steps of a plan are in effect once its run ends.
func stepsKept(file plan.File, at reconcile.Status) int {
	switch at.Leg.Direction {
	case journal.Back:
		return at.Leg.After
	case journal.Abort:
		return at.Reached
	}
	return len(file.Steps)
}

func readCurrentSpec(ctx context.Context, st store.Store, name string) (specchange.Current, error) {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	stored, err := store.Read(ctx, st, name)
	if err != nil {
		return specchange.Current{}, err
	}
	parsed, err := stored.Parse()
	return specchange.Current{Spec: parsed, Manifest: stored.Manifest()}, err
}

// remindOfSpecChanges prints the last line of a run that has edited the spec.
func (o *reconcileOptions) remindOfSpecChanges(w io.Writer, r reconcile.Result, cfg reconcile.Config) {
	steps := cfg.Plan.Steps
	switch r.Ended {
	case reconcile.EndedDone:
	case reconcile.EndedReturned:
		steps = steps[cfg.To:max(cfg.To, o.past.status.Reached)]
	case reconcile.EndedAborted:
		steps = steps[:r.Reached]
	default:
		return
	}
	if cfg.Plan.Problem.Via != plan.Lab && slices.ContainsFunc(steps, plan.Planned.EditsSpec) {
		fmt.Fprintln(w, reconcile.SpecChangeNotice(o.Args()))
	}
}
