// Package cloudinit tells whether cloud-init rewrites a node's /etc/hosts at every boot, as it does with
// manage_etc_hosts: true. That drops the block in which kOps keeps api.internal. On a node that gossips, protokube writes
// the block again. On any other node only nodeup would, and after a reboot nodeup seldom gets that far.
//
// The package is pure. It draws on the name of the image, cloud-config in the user-data, and a node's cloud-init log or
// hosts file. A source that does not tell yields [Unknown], never [Kept].
package cloudinit

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Hosts is what cloud-init does to /etc/hosts at boot.
type Hosts string

// The values of Hosts.
const (
	Unknown   Hosts = ""
	Kept      Hosts = "kept"
	Rewritten Hosts = "rewritten"
)

// Evidence is what one or more sources show about a node.
type Evidence struct {
	Hosts Hosts
	// Source names the source of the evidence, for messages; with [Unknown], it explains why there is none.
	Source string
	// RunsBoothooks is true if cloud-init is known to process the node's user-data. Nodes without it, such as Flatcar's,
	// do not boot once their instance group has additionalUserData.
	RunsBoothooks bool
}

// NeedsBoothook reports whether the hosts block should be preserved with a boothook: cloud-init rewrites the file, or it
// may, and a boothook that turns out to be needless does no harm.
func (e Evidence) NeedsBoothook() bool {
	return e.Hosts == Rewritten || e.Hosts == Unknown && e.RunsBoothooks
}

// Combine decides whether cloud-init rewrites /etc/hosts. User-data overrides the image, and a running node shows the
// outcome of both. The node may predate the user-data, so it does not overrule user-data that asks for a rewrite.
func Combine(image Evidence, userData Hosts, node Evidence) Evidence {
	const setting = "manage_etc_hosts in the user-data"
	switch {
	case userData == Rewritten:
		return Evidence{Rewritten, setting, true}
	case node.Hosts != Unknown:
		return node
	case userData == Kept:
		return Evidence{Kept, setting, true}
	case image.Hosts == Unknown && node.Source != "":
		return Evidence{Unknown, image.Source + "; " + node.Source, image.RunsBoothooks || node.RunsBoothooks}
	}
	return image
}

var (
	// rewritingImages are Debian's images up to 11, which set manage_etc_hosts in cloud.cfg.d/01_debian_cloud.cfg.
	rewritingImages = regexp.MustCompile(`^([^/]+/)?debian-1[01]-(backports-)?(amd64|arm64)-|^ssm:/aws/service/debian/(release|daily)/(1[01]|buster|bullseye)\b`)
	// keepingImages are the other images that kOps documents for AWS, by the names that their vendors give them.
	keepingImages = regexp.MustCompile(`^([^/]+/)?(debian-1[2-9]-(backports-)?(amd64|arm64)-|ubuntu/images/|al2023-ami-|amzn2-ami-|rhel-\d|rocky-\d+-ec2)` +
		`|^ssm:/aws/service/(canonical/ubuntu/|ami-amazon-linux-latest/|debian/(release|daily)/(1[2-9]|bookworm|trixie)\b)`)
	// distributions are words in the names of images that cloud-init sets up, among the distributions that kOps supports.
	distributions = []string{"ubuntu", "debian", "al2023", "amazon", "rhel", "redhat", "rocky", "centos"}
)

// IsFlatcar reports whether the name of an image or of an operating system is Flatcar's, which has no cloud-init.
func IsFlatcar(name string) bool {
	return strings.Contains(strings.ToLower(name), "flatcar") || strings.HasPrefix(name, "075585003325/") // its AWS account
}

// HasDistributionName reports whether the name of an image contains that of a distribution with cloud-init.
func HasDistributionName(image string) bool {
	return slices.ContainsFunc(distributions, func(word string) bool { return strings.Contains(strings.ToLower(image), word) })
}

// FromImage judges an instance group's spec.image. Only images on AWS are recognized: on other clouds the provider's
// vendor-data may set manage_etc_hosts for any image.
func FromImage(image string, onAWS bool) Evidence {
	name, source := strings.ToLower(image), "image "+cmp.Or(image, "chosen by kOps")
	switch {
	case IsFlatcar(image):
		return Evidence{Kept, source, false}
	case !onAWS:
		return Evidence{Unknown, source + " is not recognized", false}
	case rewritingImages.MatchString(name):
		return Evidence{Rewritten, source, true}
	case image == "", keepingImages.MatchString(name): // kOps chooses Ubuntu
		return Evidence{Kept, source, true}
	}
	return Evidence{Unknown, source + " is not recognized", HasDistributionName(image)}
}

// AfterCloudConfig returns the setting once cloud-init has merged one more cloud-config part of the user-data into the
// earlier ones. A later part replaces a value unless it brings merge rules of its own; then a rewrite is assumed if either
// part asks for one. cloud-init skips a part that it cannot parse.
func (h Hosts) AfterCloudConfig(part []byte) Hosts {
	var config struct {
		Manage    yaml.Node `yaml:"manage_etc_hosts"`
		MergeHow  yaml.Node `yaml:"merge_how"`
		MergeType yaml.Node `yaml:"merge_type"`
	}
	if yaml.Unmarshal(part, &config) != nil || config.Manage.IsZero() {
		return h
	}
	value := &config.Manage
	if value.Alias != nil {
		value = value.Alias
	}
	ownRules := !config.MergeHow.IsZero() || !config.MergeType.IsZero()
	if slices.Contains([]string{"true", "1", "on", "yes", "template"}, strings.ToLower(strings.TrimSpace(value.Value))) || ownRules && h == Rewritten {
		return Rewritten
	}
	return Kept // false, or localhost, which edits one line
}

// LogFile is cloud-init's log below /var/log.
const LogFile = "cloud-init.log"

// moduleMessage matches what the module update_etc_hosts logs at every boot. The submatch is set if it renders the file
// from a template. Without the setting, recent releases skip the module instead (cloud-init 22.4:
// cloudinit/config/cc_update_etc_hosts.py, cloudinit/templater.py, cloudinit/config/modules.py).
var moduleMessage = regexp.MustCompile(`(Rendering content of '[^'\n]*/hosts\.[^'/\n]*tmpl')|Managing localhost in /|'manage_etc_hosts' is not set, not managing /` +
	`|Skipping modules '[^'\n]*\bupdate.etc.hosts\b[^'\n]*' because no applicable config`)

// FromLog judges cloud-init's log by the last boot in it.
func FromLog(log []byte) Hosts {
	messages := moduleMessage.FindAllSubmatch(log, -1)
	switch {
	case len(messages) == 0:
		return Unknown
	case len(messages[len(messages)-1][1]) > 0:
		return Rewritten
	}
	return Kept
}

// FromHostsFile judges a copy of /etc/hosts by the comment with which cloud-init's templates begin. A file without it
// tells nothing: an image may have a template of its own.
func FromHostsFile(text []byte) Hosts {
	if strings.Contains(string(text), "has configured 'manage_etc_hosts' as True") {
		return Rewritten
	}
	return Unknown
}
