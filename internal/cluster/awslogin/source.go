package awslogin

import (
	"cmp"
	"encoding/json"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ssocreds"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

// A source is where credentials come from. For a profile with role_arn, it is where those come from that assume the role.
type source struct {
	kind kind
	// profile is the one that has the source, at the end of a chain of source_profile.
	profile string
	// ssoKey names the file of an SSO login's token.
	ssoKey string
}

type kind int

const (
	fromInstance    kind = iota // which is also what the SDK tries if nothing is configured
	fromEnvironment             // AWS_ACCESS_KEY_ID
	fromFile                    // aws_access_key_id
	fromSSO
	fromConsole // aws login
	fromProcess
	fromWebIdentity
	fromContainer
	fromRole // RoleVariable
)

// findSource returns the source that the SDK has chosen. The order is that of its resolveCredentialChain (config/resolve_credentials.go).
func findSource(cfg aws.Config) source {
	var env config.EnvConfig
	var profile config.SharedConfig
	for _, s := range cfg.ConfigSources {
		switch s := s.(type) {
		case config.EnvConfig:
			env = s
		case config.SharedConfig:
			profile = s
		}
	}
	for profile.Source != nil {
		profile = *profile.Source
	}

	s := source{profile: cmp.Or(profile.Profile, config.DefaultSharedConfigProfile)}
	switch {
	case env.Credentials.HasKeys():
		s.kind = fromEnvironment
	case env.WebIdentityTokenFilePath != "":
		s.kind = fromWebIdentity
	case profile.Credentials.HasKeys():
		s.kind = fromFile
	case profile.WebIdentityTokenFile != "":
		s.kind = fromWebIdentity
	case profile.SSOSession != nil:
		s.kind, s.ssoKey = fromSSO, profile.SSOSession.Name
	case profile.SSOStartURL != "":
		s.kind, s.ssoKey = fromSSO, profile.SSOStartURL
	case profile.LoginSession != "":
		s.kind = fromConsole
	case profile.CredentialProcess != "":
		s.kind = fromProcess
	case env.ContainerCredentialsRelativePath != "", env.ContainerCredentialsEndpoint != "":
		s.kind = fromContainer
	}
	return s
}

// isLogin reports whether a person can give this process new credentials while it runs.
func (s source) isLogin() bool {
	return s.kind == fromSSO || s.kind == fromConsole || s.kind == fromProcess
}

// command returns the command that logs in; zero if there is none, or if it is not known.
func (s source) command() shell.Line {
	switch s.kind {
	case fromSSO:
		return shell.Command("aws sso login --profile %s", s.profile)
	case fromConsole:
		return shell.Command("aws login --profile %s", s.profile)
	}
	return shell.Line{}
}

// advice returns a clause that says how to get credentials. It does not show a credential_process, whose arguments may be secret.
func (s source) advice() string {
	profile := humanize.Short(s.profile)
	switch s.kind {
	case fromSSO, fromConsole:
		return "log in with: " + s.command().String()
	case fromProcess:
		return "log in to the program that profile " + profile + " has as its credential_process"
	case fromEnvironment:
		return "export new credentials, or unset AWS_ACCESS_KEY_ID and set AWS_PROFILE"
	case fromFile:
		return "write new credentials to profile " + profile
	case fromWebIdentity:
		return "check the web identity token, and the trust policy of its role"
	case fromContainer:
		return "check the role of this task or pod"
	case fromRole:
		return "check that variable, and the role's trust policy"
	}
	return "set AWS_PROFILE or AWS_ACCESS_KEY_ID, or give this instance a role"
}

// end returns when an SSO login ends; zero if that is not known. A token that can be refreshed lasts until the session in IAM Identity
// Center ends, which AWS does not tell.
func (s source) end() time.Time {
	if s.kind != fromSSO {
		return time.Time{}
	}

	path, err := ssocreds.StandardCachedTokenFilepath(s.ssoKey)
	if err != nil {
		return time.Time{}
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return time.Time{}
	}

	var token struct {
		ExpiresAt    time.Time
		RefreshToken string
	}
	if json.Unmarshal(data, &token) != nil || token.RefreshToken != "" {
		return time.Time{}
	}
	return token.ExpiresAt
}
