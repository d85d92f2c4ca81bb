package console

import (
	"context"
	"os"
	"path"
	"regexp"
)

// CheckNotInput refuses an output file that is one of a command's input files, under any name.
func CheckNotInput(output string, inputs ...string) error {
	out, err := os.Stat(output)
	if err != nil {
		return nil //nolint:nilerr // nothing to overwrite; writing reports any other problem
	}
	for _, input := range inputs {
		if in, err := os.Stat(input); err == nil && os.SameFile(in, out) {
			return Usagef("writing %s would overwrite the input file %s; give -o another name", output, input)
		}
	}
	return nil
}

// formatField finds the format of one of Muster's YAML or JSON files, without its version.
var formatField = regexp.MustCompile(`(?m)^[\s{]*"?format"?:\s*"?(muster\.dev/\w+)/`)

// CheckOverwrite refuses an output file that has content of another format than the given one, in any version, such as a
// manifest where a plan is to be written. It reports whether a file of that format exists.
func (s Streams) CheckOverwrite(ctx context.Context, output, format string) (exists bool, err error) {
	if info, err := os.Stat(output); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false, nil //nolint:nilerr // nothing to overwrite; writing reports any other problem
	}
	text, err := s.ReadText(ctx, output)
	if err != nil {
		return false, Usagef("-o %s exists and cannot be read: %w; remove it, or give another name", output, err)
	}
	if found := formatField.FindSubmatch(text); found == nil || string(found[1]) != path.Dir(format) {
		return false, Usagef("-o %s exists and is not a %s file; remove it, or give another name", output, path.Base(path.Dir(format)))
	}
	return true, nil
}
