// Package addresstest fakes what a floating IP's owner on AWS talks to: an instance's metadata service (EC2 User Guide, "Instance
// metadata categories") and EC2's AssignPrivateIpAddresses (EC2 API Reference). AWS's own SDK checks the signature.
package addresstest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// VPC knows which interface has which address. The zero value is ready to use; it is safe for concurrent use.
type VPC struct {
	mu     sync.Mutex        // guards what follows
	owners map[string]string // interfaces by address
}

// Environ returns the variables that lead a holder to a [VPC.Instance] at a URL, and nowhere else.
func Environ(url string) []string {
	return []string{"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + url, "AWS_ENDPOINT_URL_EC2=" + url}
}

const region, session = "us-east-1", "metadata-session"

var role = aws.Credentials{AccessKeyID: "test-key", SecretAccessKey: "test-secret", SessionToken: "test/token+=="}

// Instance returns both services for the instance with an interface and its first address.
func (v *VPC) Instance(device, own string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, session) })
	serve := func(path string, value func() string) {
		mux.HandleFunc("GET /latest/meta-data/"+path, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Aws-Ec2-Metadata-Token") != session {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			io.WriteString(w, value())
		})
	}
	for path, value := range map[string]string{
		"placement/region": region, "services/domain": "invalid", "network/interfaces/macs/{mac}/interface-id": device,
		"iam/security-credentials/{$}":     "masters",
		"iam/security-credentials/masters": fmt.Sprintf(`{"AccessKeyId":%q,"SecretAccessKey":%q,"Token":%q}`, role.AccessKeyID, role.SecretAccessKey, role.SessionToken),
	} {
		serve(path, func() string { return value })
	}
	serve("network/interfaces/macs/{mac}/local-ipv4s", func() string {
		v.mu.Lock()
		defer v.mu.Unlock()
		all := []string{own}
		for addr, owner := range v.owners {
			if owner == device {
				all = append(all, addr)
			}
		}
		return strings.Join(all, "\n")
	})
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		if err := v.call(r); err != nil {
			http.Error(w, fmt.Sprintf("<Response><Errors><Error><Code>%v</Code><Message>%s</Message></Error></Errors></Response>", err, role.SessionToken), http.StatusBadRequest)
		}
	})
	return mux
}

func (v *VPC) call(r *http.Request) error {
	body, err := io.ReadAll(r.Body)
	if err != nil || !signed(r, body) {
		return errors.New("AuthFailure")
	}
	form, err := url.ParseQuery(string(body))
	if err != nil || form.Get("Action") != "AssignPrivateIpAddresses" {
		return errors.New("InvalidAction")
	}
	device, addr := form.Get("NetworkInterfaceId"), form.Get("PrivateIpAddress.1")
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.owners[addr] != "" && form.Get("AllowReassignment") != "true" {
		return errors.New("InvalidParameterValue")
	}
	if v.owners == nil {
		v.owners = map[string]string{}
	}
	v.owners[addr] = device
	return nil
}

// signed reports whether the SDK signs a request as it was signed.
func signed(r *http.Request, body []byte) bool {
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		return false
	}
	again := &http.Request{Method: r.Method, Host: r.Host, URL: r.URL, Header: http.Header{"Content-Type": r.Header["Content-Type"]}}
	err = v4.NewSigner().SignHTTP(r.Context(), role, again, fmt.Sprintf("%x", sha256.Sum256(body)), "ec2", region, at)
	return err == nil && again.Header.Get("Authorization") == r.Header.Get("Authorization") && r.Header.Get("X-Amz-Security-Token") == role.SessionToken
}
