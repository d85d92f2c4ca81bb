package tested

import (
	_ "embed"
	"fmt"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

// A Stamp tells a binary the digest of its own product code, which it cannot compute.
//
// Results are committed after the code that they judge, and a commit cannot contain its own hash. But it can contain its own time, which
// Go records in every binary, also with go install. So `make commit-results` writes the stamp into stamp.txt, and makes its commits with
// that time. Any other commit has another time, and its binary says that the tests ran on an earlier commit.
type Stamp struct {
	Committed time.Time
	Product   string
}

// String returns the text of stamp.txt.
func (s Stamp) String() string {
	return fmt.Sprintf("%s %s\n", s.Committed.UTC().Format(time.RFC3339), s.Product)
}

//go:embed stamp.txt
var stamp string

// commitEpoch is the time of a release's commit in seconds since 1970. The linker sets it, since a release has no information from git.
var commitEpoch string

// builtProduct returns the digest of this binary's product code, or "" if that is unknown.
func builtProduct() string {
	if seconds, err := strconv.ParseInt(commitEpoch, 10, 64); err == nil {
		return stampedProduct(stamp, time.Unix(seconds, 0))
	}

	build, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	return stampedProduct(stamp, commitTime(build))
}

// stampedProduct returns the digest in the text of a stamp, if the stamp has a commit's time.
func stampedProduct(text string, committed time.Time) string {
	stamped, product, _ := strings.Cut(strings.TrimSpace(text), " ")
	if at, err := time.Parse(time.RFC3339, stamped); err != nil || !at.Equal(committed) {
		return ""
	}
	return product
}

// pseudoVersion matches the time in the version that Go gives to a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-[0-9a-f]{12}$`)

// commitTime returns the time of the commit that a binary was built from. It is zero if that is unknown, or if files were changed.
func commitTime(build *debug.BuildInfo) (committed time.Time) {
	if match := pseudoVersion.FindStringSubmatch(build.Main.Version); match != nil {
		committed, _ = time.Parse("20060102150405", match[1])
	}

	for _, s := range build.Settings {
		switch {
		case s.Key == "vcs.modified" && s.Value == "true":
			return time.Time{}
		case s.Key == "vcs.time":
			committed, _ = time.Parse(time.RFC3339, s.Value)
		}
	}

	return committed
}
