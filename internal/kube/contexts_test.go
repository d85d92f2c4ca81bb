package kube_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/testing/testca"
)

func TestAnAliasHidesAnotherContextOfItsName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kubeconfig")
	const text = `{apiVersion: v1, kind: Config,
  contexts: [{name: prod, context: {cluster: right, user: ada}}, {name: atlas, context: {cluster: wrong}}],
  users: [{name: ada, user: {token: hush}}],
  clusters: [{name: right, cluster: {server: "https://right.invalid"}}, {name: wrong, cluster: {server: "https://wrong.invalid"}}]}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	files, remove, err := kube.Config{Kubeconfig: file, Context: "prod"}.Alias("atlas")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", files)
	if c, err := kube.Open(kube.Config{Context: "atlas"}); err != nil || c.Rest.Host != "https://right.invalid" || c.Rest.BearerToken != "hush" {
		t.Errorf("the alias leads to %+v, %v; want the server and the user of prod", c, err)
	}
	remove()
	if _, err := os.Stat(filepath.SplitList(files)[0]); !os.IsNotExist(err) {
		t.Errorf("the temporary file: %v; want it removed", err)
	}
}

func TestOnlyCredentialsThatAreNotRenewedExpire(t *testing.T) {
	cert, _ := testca.Encode(t, testca.New(t).Client(t, "ada", "system:masters"))
	withCert := rest.TLSClientConfig{CertData: cert}
	jwt := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp": 86400}`)) + ".x"
	for name, tt := range map[string]struct {
		config rest.Config
		want   time.Time
	}{
		"a certificate":   {rest.Config{TLSClientConfig: withCert}, kube.ParseCertificates(cert)[0].NotAfter},
		"a JWT":           {rest.Config{BearerToken: jwt}, time.Unix(86400, 0)},
		"an opaque token": {rest.Config{BearerToken: "a.b.c", TLSClientConfig: withCert}, time.Time{}},
		"a token file":    {rest.Config{BearerToken: jwt, BearerTokenFile: "token"}, time.Time{}},
		"an exec plugin":  {rest.Config{TLSClientConfig: withCert, ExecProvider: &clientcmdapi.ExecConfig{}}, time.Time{}},
	} {
		if got := (&kube.Client{Rest: &tt.config}).Expiry(); !got.Equal(tt.want) {
			t.Errorf("%s expires at %v; want %v", name, got, tt.want)
		}
	}
}
