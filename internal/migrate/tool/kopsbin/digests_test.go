package kopsbin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
)

func TestAnUpdateIsRepeatedWhileALookupFails(t *testing.T) {
	// The format is that of v1.36.2:pkg/assets/builder.go:290.
	const warning = `W0102 12:40:13.073260   15917 builder.go:290] failed to digest image "registry.k8s.io/pause:3.10.1": TOOMANYREQUESTS: Rate exceeded`
	needsDigest := func(string) bool { return false }
	for name, tt := range map[string]struct {
		arg           string
		failures      int
		mayLack       func(string) bool
		runs, applied int
		undigested    int
		fails         bool
	}{
		"a preview":                       {"", 1, needsDigest, 2, 0, 0, false},
		"a preview without a registry":    {"", 99, needsDigest, 3, 0, 1, false},
		"an update":                       {"--yes", 2, needsDigest, 3, 1, 0, false},
		"an update without a registry":    {"--yes", 99, needsDigest, 5, 0, 0, true},
		"an image that has never had one": {"--yes", 99, AnyImage, 1, 1, 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			runs, applied := 0, 0
			k := &Kops{Start: func(ctx context.Context, _ []string, out io.Writer) error {
				if runs++; runs <= tt.failures {
					fmt.Fprintln(out, warning)
				}
				if ctx.Err() == nil && tt.arg == "--yes" {
					applied++
				}
				return ctx.Err()
			}}
			undigested, err := k.RunUpdate(t.Context(), []string{"update", "cluster", tt.arg}, tt.mayLack, func(string) {})
			if runs != tt.runs || applied != tt.applied || len(undigested) != tt.undigested || errors.As(err, new(*DigestError)) != tt.fails {
				t.Errorf("%s: %d runs, of which %d applied; got %v, %v", name, runs, applied, undigested, err)
			}
		})
	}
}
