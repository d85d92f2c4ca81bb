package kops

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// OSOf recognises the operating system in the texts that describe one image: a spec.image of any cloud, the name and the
// description of an AMI, or a Node's status.nodeInfo.osImage. It reports false unless they name exactly one system with its version.
func OSOf(texts ...string) (OS, bool) {
	var found []OS
	for _, text := range texts {
		text = strings.ToLower(text)
		// These are aliases of Debian's AWS account, whatever the image (v1.37.0:upup/pkg/fi/cloudup/awsup/aws_cloud.go:1778).
		for _, alias := range []string{"debian9/", "debian10/", "debian11/"} {
			text = strings.TrimPrefix(text, alias)
		}
		for _, p := range osPatterns {
			found = append(found, p.find(text)...)
		}
	}
	if found = slices.Compact(found); len(found) != 1 {
		return OS{}, false
	}
	return found[0], true
}

// osPattern is one way in which the names of a distribution's images are written.
type osPattern struct {
	distribution string
	word         string                // must occur in the text; spares compiling and running the expression
	expression   func() *regexp.Regexp // its groups, joined by dots, are the version
	codenames    map[string]string     // versions by codename
}

// separator is what stands between two words of an image's name on any cloud.
const separator = `[-_ /:,.]*`

var osPatterns = []osPattern{
	{Ubuntu, "ubuntu", nameAndVersionPattern(`ubuntu`, `server|minimal|pro|fips|linux|lts`, `([12]\d)[-_.]?(04|10)`), ubuntuCodenames},
	// Anywhere in the name, but not within another version, such as that of Kubernetes.
	{Ubuntu, "ubuntu", lazyRegexp(`[^\d.]([12][02468])[._](04)(?:\D|$)`), nil},
	{Debian, "debian", nameAndVersionPattern(`debian`, `gnu|linux|release`, `([89]|1\d)`), debianCodenames},
	{AmazonLinux, "amzn", nameAndVersionPattern(`amzn`, ``, `(2|2023|2027)`), nil},
	{AmazonLinux, "al2", lazyRegexp(`(?:^|[^a-z\d])al(2|2023|2027)(?:[^a-z\d]|$)`), nil},
	{AmazonLinux, "amazon", nameAndVersionPattern(`amazon`+separator+`linux`, ``, `(2|2023|2027)`), nil},
	{RHEL, "rhel", nameAndVersionPattern(`rhel`, `ha`, `([6-9]|10)`), nil},
	{RHEL, "red hat", nameAndVersionPattern(`red hat enterprise linux`, `server`, `([6-9]|10)`), nil},
	{Rocky, "rocky", nameAndVersionPattern(`rocky`, `linux`, `([89]|10)`), nil},
	{CentOS, "centos", nameAndVersionPattern(`centos`, `linux|stream`, `([6-9]|10)`), nil},
	{Fedora, "fedora", nameAndVersionPattern(`fedora`, `linux|cloud|base`, `([34]\d)`), nil},
	{Flatcar, "flatcar", lazyRegexp(`flatcar`), nil},
	{Bottlerocket, "bottlerocket", lazyRegexp(`bottlerocket`), nil},
	{ContainerOS, "cos-", lazyRegexp(`^cos-cloud/|^cos-(?:stable|beta|dev)-`), nil},
	{ContainerOS, "container-optimized", lazyRegexp(`container-optimized os`), nil},
}

var ubuntuCodenames = map[string]string{
	"trusty": "14.04", "xenial": "16.04", "bionic": "18.04", "focal": "20.04", "groovy": "20.10", "hirsute": "21.04", "impish": "21.10",
	"jammy": "22.04", "kinetic": "22.10", "lunar": "23.04", "mantic": "23.10", "noble": "24.04", "oracular": "24.10", "plucky": "25.04",
	"questing": "25.10", "resolute": "26.04",
}

var debianCodenames = map[string]string{"jessie": "8", "stretch": "9", "buster": "10", "bullseye": "11", "bookworm": "12", "trixie": "13"}

func lazyRegexp(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// nameAndVersionPattern matches a distribution's name and its version, with nothing between them but some filler words.
func nameAndVersionPattern(name, fillers, version string) func() *regexp.Regexp {
	return lazyRegexp(`(?:^|[^a-z])` + name + `(?:` + separator + `(?:` + fillers + `))*` + separator + version + `(?:\D|$)`)
}

// find returns every system that the pattern sees in a text of lower case.
func (p osPattern) find(text string) (found []OS) {
	if !strings.Contains(text, p.word) {
		return nil
	}
	for _, match := range p.expression().FindAllStringSubmatch(text, -1) {
		found = append(found, OS{p.distribution, strings.Join(match[1:], ".")})
	}
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r < 'a' || r > 'z' }) {
		if version, ok := p.codenames[word]; ok {
			found = append(found, OS{p.distribution, version})
		}
	}
	return found
}
