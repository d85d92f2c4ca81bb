// Command tier runs one tier of Muster's tests, and ends with a line that says what passed and what was not tested.
//
//	tier [-tag TAG] [-full] [-run PATTERN] [-v] [-except TEXT] [PACKAGES] [-- GO TEST FLAGS]
//
// A tier is the tests in the files that its build tag adds. Without -tag it is the tests that need no tag. Unlike
// go test -tags, it does not run those again beside each tier, and it links no package that has no test to run.
//
// Without -full it runs the part of a tier that CI has time for: no file with the build tag full, and with -short.
// Unless -run selects it, it also leaves out a test whose comment ends with the line //tier:full.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	passed, err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "tier:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) (passed bool, err error) {
	flags := flag.NewFlagSet("tier", flag.ExitOnError)
	tag := flags.String("tag", "", "the build `tag` of the tier")
	full := flags.Bool("full", false, "run all of the tier")
	pattern := flags.String("run", "", "run only the tier's tests that match `pattern`, as in go test -run")
	verbose := flags.Bool("v", false, "print the output of all tests, such as their figures")
	except := flags.String("except", "", "`text` for the last line: what this tier leaves untested")
	var testFlags []string
	if i := slices.Index(args, "--"); i >= 0 {
		args, testFlags = args[:i], args[i+1:]
	}
	_ = flags.Parse(args) // exits on an error

	t, seed := tier{tag: *tag, full: *full}, fixture.Seed()
	selected, err := selectTests(ctx, t, *pattern, flags.Args())
	if err != nil {
		return false, err
	}
	events, err := os.CreateTemp("", "tier-*.json")
	if err != nil {
		return false, err
	}
	defer os.Remove(events.Name())
	defer events.Close()

	if len(selected.slow) > 0 {
		testFlags = append(testFlags, "-skip", "^("+strings.Join(selected.slow, "|")+")$")
		fmt.Printf("%d slow tests run only with FULL=1.\n", len(selected.slow))
	}

	format := "pkgname-and-test-fails"
	if *verbose {
		format = "standard-verbose"
	}
	cmd := exec.CommandContext(ctx, "go", slices.Concat(
		[]string{"tool", "-modfile=tools/go.mod", "gotestsum", "--format", format, "--hide-summary=skipped", "--jsonfile", events.Name()},
		[]string{"--", "-vet=off", "-count=1", "-tags", t.tags(), "-short=" + strconv.FormatBool(!t.full), "-run", selected.pattern}, // make lint runs go vet
		testFlags, selected.packages)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	if err = cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		return false, err
	}
	passed = err == nil

	result, err := readResult(events)
	if err != nil {
		return false, fmt.Errorf("read the results of go test: %w", err)
	}
	fmt.Printf("TEST_SEED=%d\n", seed)
	fmt.Print(result.summary(passed, *except))
	return passed, nil
}
