package probe

import "context"

// OperatorProbeSource is the name of the probe source that reaches the API as an external client.
const OperatorProbeSource = "operator"

// DescribeSource returns the name of a probe source as a sentence has it, after "from".
func DescribeSource(name string) string {
	if name == OperatorProbeSource {
		return "the operator's machine"
	}

	return name
}

// ProbeSource is a place from which the API is probed throughout a run: the operator's machine, a worker, a lab. It
// only measures; the availability gate evaluates the samples.
type ProbeSource interface {
	// Name identifies the source in output and in the report. It is stable across runs: "operator", "worker
	// nodes-a/i-0b5".
	Name() string
	// Watch measures until ctx ends and passes every sample to sink, possibly from
	// several goroutines. It returns nil once ctx has ended, and an error if it
	// could not start or continue, which counts as not measured. It has removed
	// whatever it deployed by the time it returns.
	Watch(ctx context.Context, sink func(Path, Sample)) error
}
