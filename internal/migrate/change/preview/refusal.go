package preview

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// RefusedError is kOps's refusal of a spec.
type RefusedError struct {
	// Reason is in kOps's words, on one line, with secrets redacted.
	Reason string
	// Failures are the tasks that kOps has refused, sorted by their addresses. There are none if it has refused the spec before its tasks.
	Failures []Failure
}

// A Failure is an error of one of kOps's tasks that no retry resolves.
type Failure struct {
	// Type and Name are as in a [Resource], and Reason as in a [RefusedError].
	Type, Name, Reason string
}

func (e *RefusedError) Error() string { return "kops refuses the spec: " + e.Reason }

// IsDenied reports whether a preview has failed because the credentials lack a permission.
func IsDenied(err error) bool { return err != nil && denial.MatchString(err.Error()) }

// maxReason bounds a reason, in bytes.
const maxReason = 600

var (
	// fatalLine, panicLine and taskError are what kOps prints when it gives up, crashes, and retries a task.
	fatalLine = regexp.MustCompile(`(?m)^(?:Error: |F\d{4} [^\]\n]*\] )(.+)`)
	panicLine = regexp.MustCompile(`(?m)^panic: .+`)
	taskError = regexp.MustCompile(`(?m)\] error running task "([^"]+)" \([^)]*\): (.+)`)

	// environmentError matches the errors that are unrelated to the spec: credentials, permissions, limits and the
	// network.
	environmentError = regexp.MustCompile(`AccessDenied|UnauthorizedOperation|AuthFailure|AuthorizationFailed|ExpiredToken|RequestExpired|` +
		`InvalidClientTokenId|InvalidAccessKeyId|SignatureDoesNotMatch|Throttl|RequestLimitExceeded|exceeded maximum number of attempts|` +
		`(?i:(?:status ?(?:code)?|response|error|got):? "?(?:401|403|408|429|5\d\d)\b|(?:retrieve|refresh|find|get|load)\w* (?:\w+ )?credentials|` +
		`get identity|is required to be set|dial (?:tcp|udp)|no such host|i/o timeout|handshake timeout|context deadline exceeded|context canceled|` +
		`Client\.Timeout|connection (?:refused|reset)|network is unreachable|proxyconnect|x509: |tls: |\bEOF\b|permission denied|` +
		`cannot determine hash|unknown flag|error reading cluster configuration)`)
	denial = regexp.MustCompile(`AccessDenied|UnauthorizedOperation|AuthorizationFailed`)
	// taskRefusal matches the errors of a task that no retry resolves (v1.36.2:upup/pkg/fi/errors.go, and the methods Find and
	// CheckChanges in cloudup/awstasks).
	taskRefusal = regexp.MustCompile(`(?i)field (?:is required|cannot be changed|is immutable)|network load balancers do not support|` +
		`found multiple |has multiple addresses|error listing NatGateway ".*NotFound`)

	// quotedValue is the value in a validation error, after the path of its field.
	quotedValue = regexp.MustCompile(`(?i)((?:secret|password|token|key|content|env|userdata)[^\s:]*: (?:Invalid|Unsupported|Duplicate) value: )"(?:[^"\\]|\\.)*"`)
	// dumpedObject is a whole object in a validation error, with all of its values.
	dumpedObject = regexp.MustCompile(`(value: )[\w.\[\]*&]*[{\[].*[}\]]`)
	requestID    = regexp.MustCompile(`RequestID: [\w-]+, `)
)

// classifyFailure returns a *RefusedError if the output of a failed kops shows that it rejected the spec, and a plain
// error otherwise.
func classifyFailure(output string, exit error) error {
	reason := failureReason(output)
	isCallOutsideValidation := strings.Contains(reason, "operation error ") && !strings.Contains(reason, ": Invalid value: ") // to AWS

	switch {
	case reason == "":
		return fmt.Errorf("kops failed: %w", exit)
	case panicLine.MatchString(output), environmentError.MatchString(unredactedFailureReason(output)):
		return errors.New(reason)
	case taskError.MatchString(output):
		if !taskRefusal.MatchString(reason) {
			return errors.New(reason)
		}
	case strings.Contains(reason, "error running tasks"), strings.Contains(reason, "error finding deletions"), isCallOutsideValidation:
		return errors.New(reason)
	}

	return &RefusedError{Reason: reason, Failures: refusedTasks(output)}
}

// refusedTasks returns the last refusal of each task in kOps's output.
func refusedTasks(output string) (failures []Failure) {
	reasons := map[string]string{}
	for _, match := range taskError.FindAllStringSubmatch(output, -1) {
		address, reason := match[1], match[2]
		if taskRefusal.MatchString(reason) {
			reasons[address] = reason
		}
	}

	for _, address := range slices.Sorted(maps.Keys(reasons)) {
		task, name, _ := strings.Cut(address, "/")
		failures = append(failures, Failure{Type: task, Name: name, Reason: redactReason(reasons[address])})
	}
	return failures
}

// hasOnlyRefusals reports whether tasks have failed, and no retry would resolve any of their errors.
func hasOnlyRefusals(output string) bool {
	taskErrors := taskError.FindAllString(output, -1)
	for _, line := range taskErrors {
		if !taskRefusal.MatchString(line) {
			return false
		}
	}
	return len(taskErrors) > 0
}

// failureReason returns why kops failed, with secrets redacted; empty if the output has no reason.
func failureReason(output string) string { return redactReason(unredactedFailureReason(output)) }

func redactReason(reason string) string {
	reason = requestID.ReplaceAllString(reason, "")
	reason = quotedValue.ReplaceAllString(reason, "$1(secret)")
	reason = dumpedObject.ReplaceAllString(reason, "$1(omitted)")
	return humanize.Clip(strings.TrimSpace(redact.Text(reason)), maxReason)
}

func unredactedFailureReason(kopsOutput string) string {
	if crash := panicLine.FindString(kopsOutput); crash != "" {
		return crash
	}
	if task := lastTaskError(kopsOutput); task != "" {
		return task
	}
	if fatal := fatalLine.FindStringSubmatch(kopsOutput); fatal != nil {
		return fatal[1]
	}
	return ""
}

// lastTaskError returns the error of the last task that has failed, with the names of the others; empty if none has.
func lastTaskError(kopsOutput string) string {
	all := taskError.FindAllStringSubmatch(kopsOutput, -1)
	if all == nil {
		return ""
	}

	last := all[len(all)-1]
	task, reason := last[1], last[2]

	var others []string
	for _, match := range all {
		if match[1] != task && !slices.Contains(others, match[1]) {
			others = append(others, match[1])
		}
	}

	slices.Sort(others)

	if len(others) == 0 {
		return task + ": " + reason
	}
	return task + ": " + reason + " (kOps also failed at " + strings.Join(others, ", ") + ")"
}
