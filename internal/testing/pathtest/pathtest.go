// Package pathtest reads the upgrade path that muster audit cluster prints, as an operator does who pastes it into a shell.
// It also reads the cases for the files that a spec carries.
package pathtest

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Part is a stage of the path, the migration, or the upgrade after it.
type Part struct {
	// Heading is its first line, such as "Stage 1: kOps 1.26.6 with Kubernetes 1.26.15".
	Heading string
	// Kops and Kubernetes are the versions in the heading of a stage. They are empty for the other parts.
	Kops, Kubernetes string
	// Script has the lines to paste.
	Script string
}

var (
	section      = regexp.MustCompile(`(?m)^UPGRADE PATH.*\n(?:(?: .*)?\n)*`)
	heading      = regexp.MustCompile(`^  (Stage \d+|Migration|Last upgrade):`)
	stageHeading = regexp.MustCompile(`^  Stage \d+: kOps ([\d.]+) with Kubernetes ([\d.]+\d)`)
	kopsName     = regexp.MustCompile(`\bkops-(1\.\d+\.\d+)\b`)
)

// commandIndent is more than that of any prose.
const commandIndent = "      "

// Read returns the stages before the migration, and the migration, from the text of an audit.
func Read(audit string) (stages []Part, migration Part, err error) {
	var parts []Part
	for line := range strings.Lines(section.FindString(audit)) {
		switch {
		case heading.MatchString(line):
			part := Part{Heading: strings.TrimSpace(line)}
			if versions := stageHeading.FindStringSubmatch(line); versions != nil {
				part.Kops, part.Kubernetes = versions[1], versions[2]
			}
			parts = append(parts, part)
		case len(parts) > 0 && strings.HasPrefix(line, commandIndent):
			parts[len(parts)-1].Script += line
		}
	}

	at := slices.IndexFunc(parts, func(p Part) bool { return strings.HasPrefix(p.Heading, "Migration") })
	if at < 1 {
		return nil, Part{}, errors.New("muster audit cluster prints no stages that lead to a migration")
	}

	return parts[:at], parts[at], nil
}

// KopsVersions returns the versions of kOps that the script runs, each as the command kops-VERSION.
func (p Part) KopsVersions() []string {
	var versions []string
	for _, match := range kopsName.FindAllStringSubmatch(p.Script, -1) {
		if !slices.Contains(versions, match[1]) {
			versions = append(versions, match[1])
		}
	}

	return versions
}

// StandIn returns the minor version of the kOps that tests run in place of a printed version, such as 1.26 for 1.26.6. They have one patch
// of each minor version, except 1.29: Go's module proxy did not serve it when the others were pinned.
func StandIn(version string) string {
	if minor(version) == "1.29" {
		return "1.28"
	}

	return minor(version)
}

// ExecKops returns the last line of a shell script that stands in for a printed version of kOps. dir has binaries named like kops-1.26.
func ExecKops(dir, version string) string {
	line := fmt.Sprintf(`exec '%s/kops-%s' "$@"`, dir, StandIn(version))
	if StandIn(version) != minor(version) {
		return "KOPS_RUN_TOO_NEW_VERSION=1 " + line // or it would refuse the stage's Kubernetes
	}

	return line
}

func minor(version string) string { return version[:strings.LastIndex(version, ".")] }
