package tested

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

//go:embed results.tsv
var recorded string

// Recorded returns the results that were recorded when this binary was built. A table that cannot be read proves nothing, so it is empty.
func Recorded() Results {
	rs, _ := Parse(recorded)
	return rs
}

// The kinds of nodes in a test.
const (
	FakeNodes = "fake"
	RealNodes = "real"
)

// A Result is what is recorded of one test. A field without a value is empty.
type Result struct {
	Test string
	// The date, the commit, the digest of the product code and the duration of the last pass.
	Passed, Commit, Product, Duration string
	// Kops is the version of kOps that has migrated in that pass, with its patch.
	Kops string
	// FailedSince has the date, the commit and the version of kOps of the latest failure after that pass.
	FailedSince string
	// Nodes is [FakeNodes] or [RealNodes].
	Nodes string
	// Cluster is what that pass has migrated to the end, or else what a failed run has. It is zero for a test that ends otherwise, such as with a rollback.
	Cluster Cluster
}

// IsPassing reports whether the test's latest run has passed.
func (r Result) IsPassing() bool { return r.Passed != "" && r.FailedSince == "" }

const header = "test\tlast pass\tcommit\tproduct code\tduration\tkOps\tfailed since\tnodes\t" +
	"cloud\texecutor\tcommands\tfirst kOps\tlast kOps\tKubernetes\tcontrol-plane nodes\tworkers\tat once\tKarpenter\tnetworking\tload balancer\tboothook\tsteps"

// noValue stands for an empty field in the table.
const noValue = "-"

// columns returns the fields in the order of [header].
func (r *Result) columns() []*string {
	c := &r.Cluster
	return []*string{
		&r.Test, &r.Passed, &r.Commit, &r.Product, &r.Duration, &r.Kops, &r.FailedSince, &r.Nodes,
		&c.Cloud, &c.Executor, &c.Commands, &c.FirstKops, &c.LastKops, &c.Kubernetes, &c.ControlPlane, &c.Workers, &c.AtOnce, &c.Karpenter,
		&c.Networking, &c.Balancer, &c.Boothook, &c.Steps,
	}
}

// Results has one result for each test that has ever been recorded.
type Results []Result

// Parse reads the text of results.tsv. An error begins with the number of its line.
func Parse(table string) (Results, error) {
	lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(table, "\r\n", "\n")), "\n")
	if lines[0] != header {
		return nil, fmt.Errorf("1: want the header %q", header)
	}
	rs := make(Results, len(lines)-1)
	for i, line := range lines[1:] {
		values, columns := strings.Split(line, "\t"), rs[i].columns()
		if len(values) != len(columns) {
			return nil, fmt.Errorf("%d: the row has %d fields, want %d", i+2, len(values), len(columns))
		}
		for k, value := range values {
			if value != noValue {
				*columns[k] = value
			}
		}
	}
	return rs, nil
}

// String returns the text of results.tsv, sorted by test.
func (rs Results) String() string {
	var lines []string
	for _, r := range rs {
		var values []string
		for _, column := range r.columns() {
			values = append(values, cmp.Or(*column, noValue))
		}
		lines = append(lines, strings.Join(values, "\t")+"\n")
	}
	slices.Sort(lines)
	return header + "\n" + strings.Join(lines, "")
}

// Find returns the result of a test. For a test that is not recorded, it has only the name.
func (rs Results) Find(test string) Result {
	if i := slices.IndexFunc(rs, func(r Result) bool { return r.Test == test }); i >= 0 {
		return rs[i]
	}
	return Result{Test: test}
}

// Without returns all results but that of one test.
func (rs Results) Without(test string) Results {
	return slices.DeleteFunc(slices.Clone(rs), func(r Result) bool { return r.Test == test })
}
