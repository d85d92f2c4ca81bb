package drift

import (
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// publicPlugins are the plugins of CoreDNS (plugin.cfg) that take no credentials, or only the names of files with them. Any other plugin,
// such as one of a custom build, may have a secret in any form.
var publicPlugins = strings.Fields(`
	acl any auto autopath bind bufsize cache cancel chaos debug dns64 dnssec dnstap erratic errors file forward grpc header health hosts
	import k8s_external kubernetes loadbalance local log loop metadata minimal nsid pprof prometheus ready reload rewrite root secondary
	sign template tls transfer view whoami`)

// corefileSecret matches what looks like a credential where none is expected, such as in a comment.
var corefileSecret = regexp.MustCompile(`(?i)secret|token|passw|\bpwd\b|\bauth\s|credential|access_key|tsig|dsn|[\w+/=-]{32}`)

// readCorefile returns each of [linesOfText] of a Corefile as it may be shown, and whether that is all of the file.
func readCorefile(text any) (lines []string, isWhole bool) {
	isWhole = true
	depth, inPublicPlugin := 0, false

	for _, line := range linesOfText(text) {
		words := strings.Fields(line)
		opensBlock := strings.HasSuffix(" "+line, " {")

		var isPublic bool
		switch {
		case line == "": // it has only unusual white space
			isPublic = true
		case line == "}":
			isPublic, depth = true, max(depth-1, 0)
		case strings.HasPrefix(line, "#"):
			isPublic, opensBlock = !redact.MayBeCredential("", line), false
		case slices.Contains(words[:len(words)-1], "{"), slices.Contains(words, "}"):
			// A line with a whole block may have any plugin.
		case depth == 0:
			isPublic = opensBlock || words[0] == "import" || strings.HasSuffix(line, ",") // the zones of a server
		case depth == 1:
			inPublicPlugin = slices.Contains(publicPlugins, words[0])
			isPublic = inPublicPlugin
		default:
			isPublic = inPublicPlugin
		}

		if opensBlock {
			depth++
		}

		if !isPublic || corefileSecret.MatchString(line) || redact.HasSecret(line) {
			line, isWhole = hideArguments(words), false
		}
		lines = append(lines, line)
	}

	return lines, isWhole
}

// directiveName matches the name of a plugin or of an option. A secret on a line by itself hardly has that form.
var directiveName = regexp.MustCompile(`^[a-z][a-z_]{0,14}\d{0,2}$`)

func hideArguments(words []string) string {
	if len(words) > 1 && directiveName.MatchString(words[0]) {
		return words[0] + " " + notShown
	}
	return notShown
}

// describeLinesOfCorefile returns the lines of a Corefile that another lacks, or has less often. Only the whole file tells which plugin a line belongs to.
func describeLinesOfCorefile(text, other any) string {
	shown, _ := readCorefile(text)
	unmatched := linesOfText(other)

	var rest []string
	for i, line := range linesOfText(text) {
		at := slices.Index(unmatched, line)
		if at < 0 {
			rest = append(rest, shown[i])
		} else {
			unmatched = slices.Delete(unmatched, at, at+1)
		}
	}

	if len(rest) == 0 {
		return "nothing"
	}
	return humanize.Clip(quoteCorefile(rest), maxValue)
}

func isPublicCorefile(text string) bool {
	_, isWhole := readCorefile(text)
	return isWhole
}

func quoteCorefile(lines []string) string { return `"` + strings.Join(lines, " ") + `"` }
