package testca

import (
	"encoding/base64"
	"fmt"
	"testing"
)

// Kubeconfig returns the file that nodeup writes for protokube on a control-plane node (nodeup/pkg/model/protokube.go and
// upup/pkg/fi/nodeup/nodetasks/kubeconfig.go of kOps 1.35.1).
func (a *Authority) Kubeconfig(t testing.TB, server string) string {
	t.Helper()
	cert, key := Encode(t, a.Client(t, "kops", "system:masters"))
	inline := base64.StdEncoding.EncodeToString
	return fmt.Sprintf(`apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: %s
    server: %s
  name: local
contexts:
- context:
    cluster: local
    user: kops
  name: service-account-context
current-context: service-account-context
kind: Config
users:
- name: kops
  user:
    client-certificate-data: %s
    client-key-data: %s
`, inline(a.PEM()), server, inline(cert), inline(key))
}
