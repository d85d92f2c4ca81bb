package redact

import (
	"regexp"
	"strings"
)

// Labels: a name with the separator that follows it.
var (
	// fileOrErrorCode is the name of a file, or an error code such as AWS's ExpiredToken.
	fileOrErrorCode = regexp.MustCompile(`(?i:[_-](?:file|path|dir))["']?\s*[:=]?\s*$|^(?:Expired|Invalid|Missing)[A-Za-z.]+: $`)
	// objectName may be the name of a Kubernetes object or of a host.
	objectName = regexp.MustCompile(`^[a-z0-9.-]+"?: ?$`)
	// credentialName ends as the name of a credential does, unlike external-secrets or token-refresher.
	credentialName = regexp.MustCompile(`(?:secret|token|key|value|data)"?: ?$`)
	// passwordOrKey names a value that may be any word.
	passwordOrKey = regexp.MustCompile(`(?i)passw|key`)
)

// Values.
var (
	// wordOrPort is a word, a reason such as CrashLoopBackOff, or a port with the rest of its URL.
	wordOrPort = regexp.MustCompile(`^(?:(?:[a-z]+|(?:[A-Z][a-z]+)+)[):.]*$|\d{1,5}(?:$|[/|:]))`)
	// errorWord is a word with which errors begin.
	errorWord = regexp.MustCompile(`(?i)^(?:is|has|no|not|cannot|could|unable|fail|failed|error|unknown|invalid|expired|forbidden|` +
		`unauthorized|connection|context|operation|dial|get|post|open|read|permission|request):?$`)
	// nestedName is the next key of a YAML document, or the next subject of an error.
	nestedName = regexp.MustCompile(`(?i)^` + secretName + `:$`)
)

// isHarmless reports whether a value is no secret although its label suggests one. Errors have the form "subject: cause", and
// the cause must stay readable when the subject is a pod such as external-secrets-abc.
func isHarmless(label, value string) bool {
	switch trimmed := strings.TrimSpace(label); {
	case fileOrErrorCode.MatchString(label):
		return true
	case label+value == "Secret=ExistsAndValidates": // a lifecycle override in the commands that the operator pastes
		return true
	case strings.EqualFold(trimmed, "bearer"):
		return value == "token"
	case !strings.HasSuffix(trimmed, ":"):
		return false
	case nestedName.MatchString(value):
		return true
	case passwordOrKey.MatchString(label):
		return false
	}
	return errorWord.MatchString(value) || objectName.MatchString(label) && !credentialName.MatchString(label) && wordOrPort.MatchString(value)
}
