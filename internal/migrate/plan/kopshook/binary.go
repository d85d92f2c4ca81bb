package kopshook

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// A Binary is a download for the nodes of one CPU architecture.
type Binary struct {
	// Arch is one of [Architectures].
	Arch string
	// URL and SHA256 are as in [Config].
	URL, SHA256 string
}

// unameMachine is what uname -m prints on each architecture.
var unameMachine = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

// Architectures returns the CPU architectures of kOps's nodes, as Go names them.
func Architectures() []string { return slices.Sorted(maps.Keys(unameMachine)) }

// HasBinary reports whether c has a download URL for the binary.
func (c Config) HasBinary() bool { return c.URL != "" || len(c.Binaries) > 0 }

var (
	sha256Hex = regexp.MustCompile(`^[0-9a-f]{64}$`)
	// plainURL matches URLs without characters that a shell or a template interprets.
	plainURL = regexp.MustCompile(`^https?://[A-Za-z0-9.\-:\[\]]+/[A-Za-z0-9._~/+=,@-]+$`)
)

// validateBinaries validates the URLs and hashes. The errors contain no secrets.
func (c Config) validateBinaries() (errs []error) {
	if len(c.Binaries) == 0 {
		return validateDownload(c.URL, c.SHA256)
	}
	for _, b := range c.Binaries {
		if unameMachine[b.Arch] == "" {
			errs = append(errs, fmt.Errorf("architecture %q; want %s", b.Arch, strings.Join(Architectures(), " or ")))
		}
		errs = append(errs, validateDownload(b.URL, b.SHA256)...)
	}
	return errs
}

func validateDownload(rawURL, sha256 string) (errs []error) {
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	u, err := url.Parse(rawURL)
	switch {
	case rawURL == "":
		fail("no binary; pass the URL of muster-agent")
	case err != nil:
		fail("the binary's URL is invalid; write it as https://HOST/PATH")
	case u.User != nil || u.RawQuery != "":
		fail("the binary's URL at %s has a user name or a query, which every node could read in the spec; use a URL without credentials", u.Host)
	case !plainURL.MatchString(rawURL):
		fail("the binary's URL %q is not a plain URL; write it as https://HOST/PATH", rawURL)
	}
	if !sha256Hex.MatchString(sha256) {
		fail("SHA-256 %q; want 64 hexadecimal digits, as sha256sum prints them", sha256)
	}
	return errs
}

// selectBinary returns shell lines that set $url and $sum of the named binary for the node's architecture.
func (c Config) selectBinary(name string) string {
	if len(c.Binaries) == 0 {
		return fmt.Sprintf("url='%s'\nsum='%s'\n", c.URL, c.SHA256)
	}
	var s strings.Builder
	s.WriteString("case $(uname -m) in\n")
	for _, b := range c.Binaries {
		fmt.Fprintf(&s, "%s)\n  url='%s'\n  sum='%s' ;;\n", unameMachine[b.Arch], b.URL, b.SHA256)
	}
	fmt.Fprintf(&s, "*)\n  echo \"%s: there is no binary for $(uname -m)\" >&2\n  exit 78 ;;\nesac\n", name)
	return s.String()
}
