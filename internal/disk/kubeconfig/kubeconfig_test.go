package kubeconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/testca"
)

func TestServer(t *testing.T) {
	dir, ca := t.TempDir(), testca.New(t)
	ca.Write(t, dir, "api")
	kops := ca.Kubeconfig(t, "https://127.0.0.1")
	const files = `current-context: b
contexts: [{name: a, context: {cluster: a, user: a}}, {name: b, context: {cluster: b, user: b}}]
users: [{name: a, user: {token: hush}}, {name: b, user: {client-certificate: api.crt, client-key: api.key}}]
clusters: [{name: a, cluster: {server: "https://a"}}, {name: b, cluster: {server: "https://b:6443", certificate-authority: ca.crt}}]
`
	for _, tt := range []struct{ name, text, host, wantErr string }{
		{name: "as nodeup writes it", text: kops, host: "127.0.0.1"},
		{name: "saved on Windows", text: "\uFEFF" + strings.ReplaceAll(kops, "\n", "\r\n"), host: "127.0.0.1"},
		{name: "the present context, with files beside it", text: files, host: "b:6443"},
		{name: "a server without TLS", text: strings.Replace(kops, "https:", "http:", 1), wantErr: "no server of the form https://HOST"},
		{name: "a server with a password", text: strings.Replace(kops, "https://", "https://u:hush@", 1), wantErr: "no server of the form https://HOST"},
		{name: "no authority", text: strings.Replace(files, "current-context: b", "current-context: a", 1), wantErr: "its cluster has no certificate authority"},
		{name: "an authority that is none", text: strings.Replace(files, "ca.crt", "api.key", 1), wantErr: "not a PEM certificate"},
		{name: "a token alone", text: strings.Replace(files, "cluster: b, user: b", "cluster: b, user: a", 1), wantErr: "its user has no client certificate"},
		{name: "another kind of file", text: "users: hush\n", wantErr: "not a kubeconfig"},
		{name: "too large", text: kops + strings.Repeat("#", maxSize), wantErr: "not a kubeconfig"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := filepath.Join(dir, "kubeconfig")
			if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
				t.Fatal(err)
			}
			host, err := serverOf(path)
			if host != tt.host || (err == nil) != (tt.wantErr == "") || err != nil && (!strings.Contains(err.Error(), tt.wantErr) || strings.Contains(err.Error(), "hush")) {
				t.Errorf("server %q, error %v; want %q, %q", host, err, tt.host, tt.wantErr)
			}
		})
	}
}

func serverOf(path string) (string, error) {
	c, err := Read(path)
	if err != nil {
		return "", err
	}
	server, _, err := c.Server()
	if err != nil {
		return "", err
	}
	return server.Host, nil
}
