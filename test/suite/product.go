package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// A product is the code that the released programs are built from.
type product struct {
	files  []string // sorted, and relative to the repository's root
	digest string
}

func readProduct(ctx context.Context) (product, error) {
	files, err := listProductFiles(ctx)
	if err != nil {
		return product{}, err
	}
	digest, err := digestFiles(files)
	return product{files, digest}, err
}

// listProductFiles returns go.mod, go.sum, and the Go files and embedded files of the module's packages that the commands import.
// It includes the files for other systems, so that every machine computes the same digest.
func listProductFiles(ctx context.Context) ([]string, error) {
	out, err := output(ctx, "go", "list", "-deps", "-json=ImportPath,Module,GoFiles,IgnoredGoFiles,EmbedFiles", "./cmd/...")
	if err != nil {
		return nil, err
	}
	files := []string{"go.mod", "go.sum"}
	for decoder := json.NewDecoder(strings.NewReader(out)); decoder.More(); {
		var pkg struct {
			ImportPath string
			Module     struct {
				Path string
				Main bool
			}
			GoFiles, IgnoredGoFiles, EmbedFiles []string
		}
		if err := decoder.Decode(&pkg); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		for _, name := range slices.Concat(pkg.GoFiles, pkg.IgnoredGoFiles, pkg.EmbedFiles) {
			if pkg.Module.Main && !isTestOrDoc(name) {
				files = append(files, path.Join(".", strings.TrimPrefix(pkg.ImportPath, pkg.Module.Path), name))
			}
		}
	}
	files = slices.DeleteFunc(files, func(name string) bool { return name == resultsFile || name == stampFile }) // which only change a line on the screen
	return slices.Compact(slices.Sorted(slices.Values(files))), nil
}

func isTestOrDoc(name string) bool {
	return strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".md")
}

// digestFiles returns twelve hexadecimal digits of a digest of some files' names and contents.
func digestFiles(names []string) (string, error) {
	all := sha256.New()
	for _, name := range names {
		file, err := os.Open(name)
		if err != nil {
			return "", err
		}
		one := sha256.New()
		_, err = io.Copy(one, file)
		if file.Close(); err != nil {
			return "", err
		}
		fmt.Fprintf(all, "%x  %s\n", one.Sum(nil), name)
	}
	return fmt.Sprintf("%.6x", all.Sum(nil)), nil
}

// commit returns the commit that is checked out, or an error if the product differs from it.
func (p product) commit(ctx context.Context) (string, error) {
	status, err := output(ctx, "git", "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all")
	if err != nil {
		return "", err
	}
	var changed []string
	for entry := range strings.SplitSeq(status, "\x00") {
		const stateWidth = len("XY ")
		if len(entry) <= stateWidth {
			continue
		}
		state, name := entry[:stateWidth], entry[stateWidth:]
		if slices.Contains(p.files, name) || strings.Contains(state, "D") && p.mayHaveIncluded(name) {
			changed = append(changed, name)
		}
	}
	if len(changed) > 0 {
		return "", fmt.Errorf("the product code has changes that are not committed: %s", strings.Join(changed, ", "))
	}
	head, err := output(ctx, "git", "rev-parse", "--short=8", "HEAD")
	return strings.TrimSpace(head), err
}

// mayHaveIncluded reports whether a deleted file was in a folder of the product, and was neither a test nor a page.
func (p product) mayHaveIncluded(name string) bool {
	dir := path.Dir(name)
	return dir != "." && !isTestOrDoc(name) && slices.ContainsFunc(p.files, func(file string) bool { return path.Dir(file) == dir })
}

// output runs a command, and returns its standard output.
func output(ctx context.Context, name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
