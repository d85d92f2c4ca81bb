package kopstest

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// ClusterCA reads a cluster's certificate authority from where the real kOps keeps it.
func ClusterCA(t testing.TB, st store.Store, cluster string) *testca.Authority {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("read the cluster's certificate authority: %v", err)
		}
	}
	o, err := st.Get(t.Context(), cluster+"/pki/private/kubernetes-ca/keyset.yaml")
	must(err)
	var keyset struct {
		Spec struct {
			PrimaryID string `yaml:"primaryId"`
			Keys      []struct {
				ID      string `yaml:"id"`
				Public  string `yaml:"publicMaterial"`
				Private string `yaml:"privateMaterial"`
			}
		}
	}
	must(yaml.Unmarshal(o.Data, &keyset))
	for _, k := range keyset.Spec.Keys {
		if k.ID != keyset.Spec.PrimaryID {
			continue
		}
		cert, err := x509.ParseCertificate(decodePEM(t, k.Public))
		must(err)
		key, err := x509.ParsePKCS1PrivateKey(decodePEM(t, k.Private))
		must(err)
		return &testca.Authority{Cert: cert, Key: key}
	}
	t.Fatal("the keyset has no primary key")
	return nil
}

func decodePEM(t testing.TB, text string) []byte {
	t.Helper()
	data, err := base64.StdEncoding.DecodeString(text)
	block, _ := pem.Decode(data)
	if err != nil || block == nil {
		t.Fatalf("the keyset has no PEM block: %v", err)
	}
	return block.Bytes
}
