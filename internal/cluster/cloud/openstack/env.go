package openstack

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
)

// FromEnv returns the configuration of a cluster from kOps's environment variables, and from those that Horizon writes into an
// openrc file. Without OS_AUTH_URL it is from kOps's credential file.
func FromEnv(name string, getenv func(string) string) Config {
	getenv = withCredentialFile(getenv)
	c := Config{Cluster: name, Region: strings.Trim(getenv("OS_REGION_NAME"), "'"), Auth: authOptionsFromEnv(getenv), CloudInit: os.DirFS("/var/lib/cloud")}
	insecure := getenv("KOPS_OS_TLS_INSECURE_SKIP_VERIFY")
	if insecure == "true" || insecure == "1" {
		c.HTTP.Base = rest.Unverified()
	}
	return c
}

// authOptionsFromEnv returns the login. A user and a project may be in different domains, each given by ID or by name,
// not both. A user or project given by ID needs no domain.
func authOptionsFromEnv(getenv func(string) string) gophercloud.AuthOptions {
	domain := func(prefixes ...string) (id, name string) {
		for _, p := range prefixes {
			if id = getenv(p + "DOMAIN_ID"); id != "" {
				return id, ""
			}
			if name = getenv(p + "DOMAIN_NAME"); name != "" {
				return "", name
			}
		}
		return "", ""
	}
	a := gophercloud.AuthOptions{
		IdentityEndpoint:            getenv("OS_AUTH_URL"),
		UserID:                      cmp.Or(getenv("OS_USERID"), getenv("OS_USER_ID")),
		Password:                    getenv("OS_PASSWORD"),
		Passcode:                    getenv("OS_PASSCODE"),
		ApplicationCredentialID:     getenv("OS_APPLICATION_CREDENTIAL_ID"),
		ApplicationCredentialName:   getenv("OS_APPLICATION_CREDENTIAL_NAME"),
		ApplicationCredentialSecret: getenv("OS_APPLICATION_CREDENTIAL_SECRET"),
	}
	if a.UserID == "" {
		a.Username = getenv("OS_USERNAME")
		a.DomainID, a.DomainName = domain("OS_USER_", "OS_", "OS_PROJECT_") // kOps gives nodes no OS_USER_DOMAIN_*
	}
	projectID, projectName := cmp.Or(getenv("OS_PROJECT_ID"), getenv("OS_TENANT_ID")), cmp.Or(getenv("OS_PROJECT_NAME"), getenv("OS_TENANT_NAME"))
	switch {
	case a.ApplicationCredentialSecret != "" && a.Password == "":
		a.Scope = &gophercloud.AuthScope{} // the credential implies a project, and Keystone rejects an explicit scope
	case projectID != "":
		a.Scope = &gophercloud.AuthScope{ProjectID: projectID}
	case projectName != "":
		a.Scope = &gophercloud.AuthScope{ProjectName: projectName}
		a.Scope.DomainID, a.Scope.DomainName = domain("OS_PROJECT_", "OS_", "OS_USER_")
	}
	return a
}

// variableOfKey has the variable that each key of the credential file stands for (v1.36.2:util/pkg/vfs/swiftfs.go:103).
var variableOfKey = map[string]string{
	"[Default]identity": "OS_AUTH_URL", "[Default]user": "OS_USERNAME", "[Default]user_id": "OS_USER_ID", "[Default]password": "OS_PASSWORD",
	"[Default]domain_id": "OS_DOMAIN_ID", "[Default]domain_name": "OS_DOMAIN_NAME", "[Default]tenant_id": "OS_TENANT_ID",
	"[Default]tenant_name": "OS_TENANT_NAME", "[Global]region": "OS_REGION_NAME",
}

// withCredentialFile returns an environment that has the file's login if getenv has none, and likewise its region.
func withCredentialFile(getenv func(string) string) func(string) string {
	path := getenv("OPENSTACK_CREDENTIAL_FILE")
	if home := getenv("HOME"); path == "" && home != "" {
		path = filepath.Join(home, ".openstack", "config")
	}
	data, _ := os.ReadFile(path) // without one, New says what is missing
	inFile, section := map[string]string{}, ""
	for line := range strings.Lines(string(data)) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "[") {
			section = line
		} else if at := strings.IndexAny(line, "=:"); at > 0 {
			inFile[variableOfKey[section+strings.TrimSpace(line[:at])]] = unquote(strings.TrimSpace(line[at+1:]))
		}
	}
	return func(name string) string {
		if name == "OS_REGION_NAME" {
			return cmp.Or(getenv(name), inFile[name])
		}
		if getenv("OS_AUTH_URL") == "" && inFile["OS_AUTH_URL"] != "" && strings.HasPrefix(name, "OS_") {
			return inFile[name]
		}
		return getenv(name)
	}
}

func unquote(value string) string {
	if last := len(value) - 1; last > 0 && value[0] == value[last] && strings.ContainsRune("\"'`", rune(value[0])) {
		return value[1:last]
	}
	return value
}
