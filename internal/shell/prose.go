package shell

import "regexp"

// Advice is prose in which a command follows a colon, and ends at the punctuation at which the sentence goes on. Only what
// [quote] writes is recognized.
const (
	quoted  = `'[^']*'|\\'|"\$\(printf '[^']*'\)"`
	program = `(?:[^\s']*/)?kops(?:-[\w.-]+)?|'[^']*kops[^']*'|kubectl|muster|aws|az|gcloud|swift|terraform|tofu|echo|mkdir|rm`
)

var (
	// A name in double quotes is skipped: it is not Muster's text.
	commandInProse = regexp.MustCompile(`"(?:\\.|[^"\\])*"|: ((?:` + program + `) (?:` + quoted + `|[^'])*?)(?:[;,.] |$)`)
	chainOperator  = regexp.MustCompile(quoted + `|` + and + ` `)
)

// CutCommand finds the first command in advice. before ends with the colon. command has a line for each command of a [Chain],
// and can be pasted as it is; it is nil if there is none.
func CutCommand(advice string) (before string, command []string, after string) {
	for _, at := range commandInProse.FindAllStringSubmatchIndex(advice, -1) {
		if at[2] >= 0 {
			return advice[:at[0]+1], splitChain(advice[at[2]:at[3]]), advice[at[1]:]
		}
	}
	return advice, nil, ""
}

func splitChain(chain string) (lines []string) {
	start := 0
	for _, at := range chainOperator.FindAllStringIndex(chain, -1) {
		if chain[at[0]:at[1]] == and+" " {
			lines, start = append(lines, chain[start:at[1]-1]), at[1]
		}
	}
	return append(lines, chain[start:])
}
