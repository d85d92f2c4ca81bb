package address

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// instance is a minimal client of an EC2 instance's metadata service (IMDSv2) and of one EC2 API call.
type instance struct {
	metadataURL, ec2URL string
	device              string // the interface's path in the metadata
	direct, proxied     *http.Client
}

// maxAnswer bounds what is read of an answer, in bytes.
const maxAnswer = 64 << 10

func newEC2InstanceClient(c Config, device net.HardwareAddr) *instance {
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // requests carry secrets
	return &instance{
		metadataURL: strings.TrimSuffix(cmp.Or(c.MetadataURL, "http://169.254.169.254"), "/"),
		ec2URL:      c.EC2URL,
		device:      "network/interfaces/macs/" + device.String(),
		direct:      &http.Client{Timeout: 5 * time.Second, CheckRedirect: stay, Transport: &http.Transport{}},
		proxied:     &http.Client{Timeout: 15 * time.Second, CheckRedirect: stay},
	}
}

func (i *instance) isAssigned(ctx context.Context, addr netip.Addr) (toOwnInterface bool, _ error) {
	m := i.newMetadataSession(ctx)
	all := strings.Fields(m.get(ctx, i.device+"/local-ipv4s"))
	if m.err != nil {
		return false, m.err
	}
	if _, err := netip.ParseAddr(all[0]); err != nil {
		return false, fmt.Errorf("instance metadata: %.40q is not a list of addresses", all[0])
	}
	return slices.Contains(all, addr.String()), nil
}

// assign calls ec2:AssignPrivateIpAddresses for this node's interface; reassign takes addr from another interface.
func (i *instance) assign(ctx context.Context, addr netip.Addr, reassign bool) error {
	const roles = "iam/security-credentials/"
	m := i.newMetadataSession(ctx)
	region, domain, role := m.get(ctx, "placement/region"), m.get(ctx, "services/domain"), m.get(ctx, roles)
	device, secrets := m.get(ctx, i.device+"/interface-id"), m.get(ctx, roles+role)
	if m.err != nil {
		return m.err
	}
	var c credentials
	if json.Unmarshal([]byte(secrets), &c) != nil || c.SecretAccessKey == "" {
		return fmt.Errorf("instance metadata has no credentials of role %.64q", role)
	}
	body := url.Values{
		"Action": {"AssignPrivateIpAddresses"}, "Version": {"2016-11-15"},
		"NetworkInterfaceId": {device}, "PrivateIpAddress.1": {addr.String()}, "AllowReassignment": {strconv.FormatBool(reassign)},
	}.Encode()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, cmp.Or(i.ec2URL, "https://ec2."+region+"."+domain), strings.NewReader(body))
	if err == nil {
		c.sign(r, body, region, time.Now())
		_, err = doRequest(i.proxied, r)
	}
	if err != nil {
		return fmt.Errorf("ec2:AssignPrivateIpAddresses on %s as %s: %w", device, role, err)
	}
	return nil
}

// session reads metadata until something fails.
type session struct {
	*instance
	token string
	err   error // the first
}

func (i *instance) newMetadataSession(ctx context.Context) *session {
	s := &session{instance: i}
	s.token = s.request(ctx, http.MethodPut, "api/token", "X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
	return s
}

// get returns the instance metadata at path, which is empty only after a failure.
func (s *session) get(ctx context.Context, path string) string {
	return s.request(ctx, http.MethodGet, "meta-data/"+path, "X-Aws-Ec2-Metadata-Token", s.token)
}

// request returns the body of an IMDS response. A failure is stored in s.err, and later calls then do nothing.
func (s *session) request(ctx context.Context, method, path, header, value string) (text string) {
	if s.err != nil {
		return ""
	}
	r, err := http.NewRequestWithContext(ctx, method, s.metadataURL+"/latest/"+path, nil)
	if err == nil {
		r.Header.Set(header, value)
		text, err = doRequest(s.direct, r)
	}
	if text == "" {
		s.err = fmt.Errorf("instance metadata %s: %w", path, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return text
}

// doRequest returns the body of a response. Of an error response only EC2's code is kept: its message may repeat the
// request's token.
func doRequest(client *http.Client, r *http.Request) (string, error) {
	answer, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return "", err
	}
	if answer.StatusCode != http.StatusOK {
		_, code, _ := strings.Cut(string(data), "<Code>")
		code, _, _ = strings.Cut(code, "<")
		return "", fmt.Errorf("status %d, %.64s", answer.StatusCode, cmp.Or(code, http.StatusText(answer.StatusCode)))
	}
	return strings.TrimSpace(string(data)), nil
}

// credentials are those of the instance's role.
type credentials struct {
	AccessKeyID, SecretAccessKey, Token string
}

// sign signs the POST of a form to EC2 by AWS's Signature Version 4.
func (c credentials) sign(r *http.Request, body, region string, now time.Time) {
	const (
		algorithm = "AWS4-HMAC-SHA256"
		form      = "application/x-www-form-urlencoded"
		signed    = "content-type;host;x-amz-date;x-amz-security-token"
	)
	stamp := now.UTC().Format("20060102T150405Z")
	scope := stamp[:8] + "/" + region + "/ec2/aws4_request"
	canonical := fmt.Appendf(nil, "POST\n%s\n\ncontent-type:%s\nhost:%s\nx-amz-date:%s\nx-amz-security-token:%s\n\n%s\n%x",
		cmp.Or(r.URL.EscapedPath(), "/"), form, r.URL.Host, stamp, c.Token, signed, sha256.Sum256([]byte(body)))
	sum := []byte("AWS4" + c.SecretAccessKey)
	for _, part := range append(strings.Split(scope, "/"), fmt.Sprintf("%s\n%s\n%s\n%x", algorithm, stamp, scope, sha256.Sum256(canonical))) {
		h := hmac.New(sha256.New, sum)
		h.Write([]byte(part))
		sum = h.Sum(nil)
	}
	r.Header.Set("Content-Type", form)
	r.Header.Set("X-Amz-Date", stamp)
	r.Header.Set("X-Amz-Security-Token", c.Token)
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x", algorithm, c.AccessKeyID, scope, signed, sum))
}
