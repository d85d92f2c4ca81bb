// Package ssotest is a fake of IAM Identity Center and of STS's AssumeRole, in front of a fake AWS that then refuses expired sessions.
//
// The files and the responses are those that the SDK reads (credentials/ssocreds, and the deserializers of service/sso, service/ssooidc
// and service/sts). The errors for an expired session have not been compared with those of AWS itself.
package ssotest

import (
	"bytes"
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Profile is the name of the operator's profile.
const Profile = "platform"

// Secret is part of every secret that the fake issues.
const Secret = "hush"

const config = `[profile ` + Profile + `]
sso_session = company
sso_account_id = 123456789012
sso_role_name = Operator
region = us-east-1

[sso-session company]
sso_start_url = https://company.awsapps.com/start
sso_region = us-east-1
`

// A Center has one operator, who is logged in at first.
type Center struct {
	// Home is the operator's home directory.
	Home string

	t     testing.TB
	life  time.Duration
	ahead time.Duration

	mu              sync.Mutex // guards the fields below
	login           int        // counts the logins; the tokens of earlier ones are refused
	revoked         int64      // sessions with a lower number have expired
	issued, expired int
}

// New returns a center whose credentials have some life, and whose clock is ahead of this machine's.
func New(t testing.TB, life, ahead time.Duration) *Center {
	c := &Center{Home: t.TempDir(), t: t, life: life, ahead: ahead}
	c.write(filepath.Join(c.Home, ".aws", "config"), []byte(config))
	c.LogIn()
	return c
}

// Variables returns the environment of the operator's shell. It is to have no other variable of AWS.
func (c *Center) Variables() map[string]string {
	return map[string]string{
		"HOME": c.Home, "AWS_PROFILE": Profile, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": filepath.Join(c.Home, ".aws", "config"), "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	}
}

// Environ gives this process and its children those variables, and an endpoint for all services.
func (c *Center) Environ(endpoint string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); IsVariableOfAWS(name) {
			c.t.Setenv(name, "")  // so that it is restored
			_ = os.Unsetenv(name) // fails for names no system has
		}
	}

	for name, value := range c.Variables() {
		c.t.Setenv(name, value)
	}

	// The SDK makes the clients that get credentials before it reads AWS_ENDPOINT_URL (config/config.go, defaultAWSConfigResolvers).
	for _, service := range []string{"", "_SSO", "_SSO_OIDC", "_STS", "_SIGNIN"} {
		c.t.Setenv("AWS_ENDPOINT_URL"+service, endpoint)
	}
}

// IsVariableOfAWS reports whether an environment variable affects how Muster or kOps reach AWS.
func IsVariableOfAWS(name string) bool {
	return strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "S3_") || name == "KOPS_AWS_ROLE_ARN"
}

// LogIn does what aws sso login does: it stores a token that can be refreshed.
func (c *Center) LogIn() {
	c.storeToken(map[string]any{"expiresAt": time.Now().Add(time.Hour), "refreshToken": Secret, "clientId": "cli", "clientSecret": Secret})
}

// LogInUntil stores a token that cannot be refreshed, as older configurations get.
func (c *Center) LogInUntil(end time.Time) { c.storeToken(map[string]any{"expiresAt": end}) }

// EndLogin lets the token expire, and refuses to refresh it. Credentials that were issued stay valid.
func (c *Center) EndLogin() {
	c.storeToken(map[string]any{"expiresAt": time.Now().Add(-time.Minute), "refreshToken": "ended", "clientId": "cli", "clientSecret": Secret})
}

// ExpireSessions makes AWS refuse all credentials that were issued so far, as if its clock had jumped.
func (c *Center) ExpireSessions() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.revoked = int64(c.issued) + 1
}

// Counts returns how many credentials were issued, and how many requests were refused because theirs had expired.
func (c *Center) Counts() (issued, expired int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.issued, c.expired
}

func (c *Center) storeToken(token map[string]any) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.login++
	token["accessToken"] = c.accessToken()
	data, err := json.Marshal(token)
	if err != nil {
		c.t.Error(err)
	}
	c.write(filepath.Join(c.Home, ".aws", "sso", "cache", fmt.Sprintf("%x.json", sha1.Sum([]byte("company")))), data)
}

func (c *Center) accessToken() string { return Secret + strconv.Itoa(c.login) }

// write replaces a file at once, since other processes read it.
func (c *Center) write(path string, data []byte) {
	for _, err := range []error{os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path+".new", data, 0o600), os.Rename(path+".new", path)} {
		if err != nil {
			c.t.Error(err)
		}
	}
}

// Before returns a handler that issues credentials, refuses those that have expired, and passes all other requests to aws.
func (c *Center) Before(aws http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the client has gone
		}
		r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil

		if !c.answer(w, r, body) {
			aws.ServeHTTP(w, r)
		}
	})
}

// answer reports whether it has answered a request.
func (c *Center) answer(w http.ResponseWriter, r *http.Request, body []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	form, _ := url.ParseQuery(string(body)) // other bodies have no action
	switch {
	case r.URL.Path == "/client/register": // by aws sso login
		fmt.Fprintf(w, `{"clientId":"cli","clientSecret":%q,"clientSecretExpiresAt":%d}`, Secret, time.Now().AddDate(0, 0, 90).Unix())
	case r.URL.Path == "/token" && bytes.Contains(body, []byte(`"ended"`)):
		refuseLogin(w, http.StatusBadRequest, "InvalidGrantException", `{"error":"invalid_grant","error_description":"Invalid refresh token provided"}`)
	case r.URL.Path == "/token":
		fmt.Fprintf(w, `{"accessToken":%q,"refreshToken":%q,"expiresIn":3600,"tokenType":"Bearer"}`, c.accessToken(), Secret)
	case r.URL.Path == "/federation/credentials" && r.Header.Get("X-Amz-Sso_bearer_token") != c.accessToken():
		refuseLogin(w, http.StatusUnauthorized, "UnauthorizedException", `{"message":"Session token not found or invalid"}`)
	case r.URL.Path == "/federation/credentials":
		token, expires := c.issue()
		fmt.Fprintf(w, `{"roleCredentials":{"accessKeyId":"ASIASSO","secretAccessKey":%q,"sessionToken":%q,"expiration":%d}}`, Secret, token, expires.UnixMilli())
	case c.hasExpired(r.Header.Get("X-Amz-Security-Token")):
		c.expired++
		refuseSession(w, r)
	case form.Get("Action") == "AssumeRole":
		token, expires := c.issue()
		fmt.Fprintf(w, "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>ASIAROLE</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>"+
			"<SessionToken>%s</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>", Secret, token, expires.UTC().Format(time.RFC3339))
	default:
		return false
	}
	return true
}

// tokenFormat has a session's number, and when it expires.
const tokenFormat = Secret + "-%d-%d"

func (c *Center) issue() (token string, expires time.Time) {
	c.issued++
	expires = time.Now().Add(c.ahead + c.life).Truncate(time.Second)
	return fmt.Sprintf(tokenFormat, c.issued, expires.Unix()), expires
}

func (c *Center) hasExpired(token string) bool {
	var number, expires int64
	if _, err := fmt.Sscanf(token, tokenFormat, &number, &expires); err != nil {
		return false
	}
	return number < c.revoked || time.Now().Add(c.ahead).After(time.Unix(expires, 0))
}

func refuseLogin(w http.ResponseWriter, status int, code, body string) {
	w.Header().Set("X-Amzn-Errortype", code)
	http.Error(w, body, status)
}

func refuseSession(w http.ResponseWriter, r *http.Request) {
	const message = "The security token included in the request is expired"
	switch signature := r.Header.Get("Authorization"); {
	case strings.Contains(signature, "/s3/aws4_request"):
		http.Error(w, "<Error><Code>ExpiredToken</Code><Message>The provided token has expired.</Message></Error>", http.StatusBadRequest)
	case strings.Contains(signature, "/ec2/aws4_request"):
		http.Error(w, "<Response><Errors><Error><Code>RequestExpired</Code><Message>Request has expired.</Message></Error></Errors></Response>", http.StatusBadRequest)
	case r.Header.Get("X-Amz-Target") != "":
		http.Error(w, `{"__type":"ExpiredTokenException","message":"`+message+`"}`, http.StatusBadRequest)
	default:
		http.Error(w, "<ErrorResponse><Error><Code>ExpiredToken</Code><Message>"+message+"</Message></Error></ErrorResponse>", http.StatusForbidden)
	}
}
