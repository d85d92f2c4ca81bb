package config

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/testca"
)

// kOps writes the kubelet's certificate into its kubeconfig and nowhere else.
func TestAKubeconfigStandsForCertificateAndKey(t *testing.T) {
	dir := t.TempDir()
	testca.Write(t, dir, "kubernetes")
	inline := func(name string) string {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return base64.StdEncoding.EncodeToString(data)
	}
	const other = "- name: other\n  user: {token: x}\n"
	for _, tt := range []struct{ name, text, want string }{
		{"data, as kOps has it", "users:\n- name: local\n  user:\n    client-certificate-data: " + inline(testca.Cert) + "\n    client-key-data: " + inline(testca.Key) + "\n", ""},
		{"files, of the present context's user", "current-context: c\ncontexts: [{name: c, context: {user: me}}]\nusers:\n" + other + "- name: me\n  user: {client-certificate: " + testca.Cert + ", client-key: " + testca.Key + "}\n", ""},
		{"a token alone", "users:\n" + other, "its user has no client certificate"},
		{"no base64", "users: [{name: a, user: {client-certificate-data: '!', client-key-data: x}}]", "is not base64"},
		{"something else", "hello", "failed to find any PEM data"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := filepath.Join(dir, "kubeconfig")
			if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
				t.Fatal(err)
			}
			pair, err := ReadKeyPair(path, path)
			if tt.want == "" && (err != nil || len(pair.Certificate) == 0) || tt.want != "" && (err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}
