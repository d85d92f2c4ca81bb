// Command suite runs scenarios of test/e2e one after the other, and records each result in test/e2e/results.tsv as it comes.
// `make test-e2e` and `make release-suite` build the programs, and then call it in the repository's root.
//
//	suite [-release] SCENARIO...
//
// The table says when each scenario last passed, on which commit and product code, and how long it took. The product code is what
// the released programs are built from, so a change to tests or docs leaves its digest the same. A run is not recorded if the product
// code differs from that of the commit. Each run's output is kept in bin/logs.
//
// With -release, the command refuses product code that is not committed, and skips the scenarios that have passed on the same
// product code and have not failed since.
//
// The exit code is 1 if a scenario has failed, and 2 if the command could not run or record one.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	release := flag.Bool("release", false, "skip what has passed on this product code, and refuse product code that is not committed")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	passed, err := suite{release: *release, out: os.Stdout}.run(ctx, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}
