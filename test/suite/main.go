// Command suite runs the tests whose results Muster reports to its users: the scenarios of test/e2e, and the rows of test/matrix.
// make builds the programs, and then calls it in the repository's root.
//
//	suite [-release] scenarios NAME...    run scenarios, one after the other
//	suite [-release] matrix [PATTERN]     run the rows that match a regular expression, a few at a time
//	suite check                           refuse unless the matrix and the release suite have passed on this product code
//	suite commit [partial]                commit the results if they have, and make README install that commit
//	suite pages                           write the results into the pages that report them
//
// Each result is recorded as it comes, in results.tsv of package tested and in the pages. The table says when each test last passed, on
// which commit and product code, how long it took, which cluster it migrated, and with which patch of kOps.
// The product code is what the released programs are
// built from, except that table and its stamp. So a change to tests, docs or results leaves its digest the same. A run is not recorded if the product
// code differs from that of the commit. Each run's output is kept in bin/logs.
//
// With -release, the command refuses product code that is not committed, and skips the tests that have passed on the same product code,
// with the same patch of kOps or a later one, and have not failed since.
//
// With partial, commit also accepts tests that have passed on other product code. README then says that they were not repeated.
//
// The exit code is 1 if a test has failed or is missing, and 2 if the command could not run or record one.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/muster-dev/muster/internal/lists"
)

func main() {
	release := flag.Bool("release", false, "skip what has passed on this product code, and refuse product code that is not committed")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	passed, err := dispatch(ctx, suite{release: *release, out: os.Stdout}, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}

// rowsAtOnce is more than two cores can run, since a row waits for much of its time. Real nodes have limits on latency, so a scenario
// runs alone.
const rowsAtOnce = 4

func dispatch(ctx context.Context, s suite, args []string) (passed bool, err error) {
	if len(args) > 0 {
		switch args[0] {
		case "scenarios":
			return s.run(ctx, lists.Map(args[1:], scenario), 1)
		case "matrix":
			tests, err := rows(strings.Join(args[1:], "|"))
			if err != nil {
				return false, err
			}
			return s.run(ctx, tests, rowsAtOnce)
		case "check":
			return checkRelease(ctx, s.out)
		case "commit":
			if option := strings.Join(args[1:], " "); option == "" || option == "partial" {
				return commitResults(ctx, s.out, option == "partial")
			}
		case "pages":
			return true, writePages()
		}
	}
	return false, errors.New("want one of the commands scenarios, matrix, check, commit [partial] and pages; see go doc ./test/suite")
}
