package cmdflags

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
)

// The formats of spec changes.
const (
	AsYAML = "yaml"
	AsHCL  = "hcl"
	AsDiff = "diff"
	// AsDefault is a diff if there are files, else YAML.
	AsDefault = "auto"
)

// SpecChanges holds the flags that say how spec changes are printed.
type SpecChanges struct {
	Format string // empty if they are not asked for
	Files  []string
}

// ChooseFormat validates o.Format, set by the named flag, and resolves the default: diff for regular files, else yaml.
func (o *SpecChanges) ChooseFormat(flag string) error {
	hasFiles := len(o.Files) > 0 && !slices.ContainsFunc(o.Files, isStream)
	switch {
	case o.Format == "":
	case o.Format == AsDefault && hasFiles:
		o.Format = AsDiff
	case o.Format == AsDefault:
		o.Format = AsYAML
	case !slices.Contains([]string{AsYAML, AsHCL, AsDiff}, o.Format):
		return console.Usagef("%s %q; want yaml, hcl or diff", flag, o.Format)
	case o.Format == AsDiff && !hasFiles:
		return console.Usagef("a diff needs the manifests as regular files; name each with -f")
	}
	return nil
}

// isStream reports whether a file is standard input or a pipe, to which no diff can be applied.
func isStream(name string) bool {
	info, err := os.Stat(name)
	return name == console.Stdin || err == nil && !info.Mode().IsRegular()
}

// Print writes a plan's spec changes to standard output as HCL, YAML or a diff, and reports whether it wrote any.
func (o SpecChanges) Print(ctx context.Context, s console.Streams, changes specchange.Changes) (printed bool, err error) {
	var text string
	switch o.Format {
	case AsHCL:
		text = changes.HCL()
	case AsYAML:
		text, err = changes.YAML()
	default:
		text, err = o.diffAgainstManifestFiles(ctx, s, changes)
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

func (o SpecChanges) diffAgainstManifestFiles(ctx context.Context, s console.Streams, changes specchange.Changes) (string, error) {
	dir, paths, err := relativePaths(o.Files)
	if err != nil {
		return "", err
	}
	files := make([]specchange.File, len(paths))
	for i, name := range o.Files {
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
		console.Warnf(s.Err, "not in the diff: %s", text)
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

// AddTo adds --spec-changes to muster plan.
func (o *SpecChanges) AddTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.Format, "spec-changes", "", "print the plan's changes to the spec, in a `format`: yaml, hcl (terraform-provider-kops), or diff, the default with -f")
	cmd.Flags().Lookup("spec-changes").NoOptDefVal = AsDefault
}
