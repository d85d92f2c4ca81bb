//go:build linux

package aws

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

const (
	// instanceKeyPrefix and an instance's ID make up the access key ID of its role session.
	instanceKeyPrefix = "ASIA"
	// podKeyPrefix and a role's name, in hexadecimal, make up the access key ID of a service account's role session.
	podKeyPrefix = "ASIAPOD"

	assumeRoleWithWebIdentity = "sts:AssumeRoleWithWebIdentity"
)

// A session is a caller other than the operator.
type session struct {
	role     string
	instance *Instance // from which it calls
}

// findSession returns the session of an access key. Its instance is nil if there is none.
func (c *Cloud) findSession(accessKey string, r *http.Request) (s session) {
	if encoded, isPod := strings.CutPrefix(accessKey, podKeyPrefix); isPod {
		role, _ := hex.DecodeString(encoded) // IAM knows no role with what is left of the name
		return session{role: string(role), instance: c.caller(r)}
	}
	if s.instance = c.Instance(strings.TrimPrefix(accessKey, instanceKeyPrefix)); s.instance != nil {
		s.role = s.instance.IAMRole
	}
	return s
}

// caller returns the instance that has sent a request, or nil.
func (c *Cloud) caller(r *http.Request) *Instance {
	if i := c.Network.Caller(r); i != nil {
		return c.Instance(i.ID)
	}
	return nil
}

// assumeRole answers AssumeRoleWithWebIdentity (STS API Reference). It verifies neither the token nor the role's trust policy.
func assumeRole(w http.ResponseWriter, form url.Values) {
	fmt.Fprintf(w, "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>%s%x</AccessKeyId>"+
		"<SecretAccessKey>none</SecretAccessKey><SessionToken>none</SessionToken><Expiration>%s</Expiration>"+
		"</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>",
		podKeyPrefix, path.Base(form.Get("RoleArn")), time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
}

// writeIdentity answers GetCallerIdentity.
func (s session) writeIdentity(w http.ResponseWriter) {
	fmt.Fprintf(w, "<GetCallerIdentityResponse><GetCallerIdentityResult><Arn>arn:aws:sts::%[1]s:assumed-role/%[2]s/%[3]s</Arn>"+
		"<UserId>AROA:%[3]s</UserId><Account>%[1]s</Account></GetCallerIdentityResult></GetCallerIdentityResponse>", account, s.role, s.instance.ID)
}
