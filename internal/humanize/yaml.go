package humanize

import "strings"

// usualCauses replaces the two errors of the YAML library that name no cause.
var usualCauses = strings.NewReplacer(
	"found character that cannot start any token", "a line or a value begins with a tab, a backtick, @ or %",
	"mapping values are not allowed in this context", "a colon is misplaced, or the one before it lacks an ordinary space",
)

// YAMLProblem rewords an error of the YAML library's parser for operators.
func YAMLProblem(text string) string { return usualCauses.Replace(text) }
