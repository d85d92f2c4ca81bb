package peers

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/sandbox"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const (
	apiServerPort = "6443"
	apiServerURL  = "https://" + router + ":" + apiServerPort
	token         = "test"
)

// services are shared by all clusters, each of which has a Kubernetes namespace. They run until the sandbox is removed.
type services struct {
	aws    *fakeAWS
	ca     *testca.Authority
	client *http.Client
}

var (
	startOnce sync.Once
	shared    *services
)

func sharedServices(t *testing.T) *services {
	t.Helper()
	requireSandbox(t)
	startOnce.Do(func() { shared = startServices(t) })
	if shared == nil {
		t.Fatal("the API server did not start; the first test that failed has the reason")
	}
	return shared
}

func startServices(t *testing.T) *services {
	s := &services{aws: new(fakeAWS), ca: testca.New(t)}
	listener, err := net.Listen("tcp4", router+":80")
	check(t, err)
	go http.Serve(listener, s.aws)

	roots := x509.NewCertPool()
	roots.AddCert(s.ca.Cert)
	s.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}, Timeout: time.Minute}
	s.ca.Write(t, sandbox.Dir, router)
	writeFile(t, sandbox.Dir+"/tokens", token+",admin,1,system:masters\n")
	etcd := startService(t, "etcd", "--data-dir=etcd --unsafe-no-fsync --log-level=error")
	apiServer := startService(t, "kube-apiserver", fmt.Sprintf(`--etcd-servers=http://127.0.0.1:2379
		--bind-address=%s --advertise-address=%[1]s --secure-port=%s --service-cluster-ip-range=100.64.0.0/16
		--client-ca-file=%s --tls-cert-file=%s --tls-private-key-file=%s --token-auth-file=tokens
		--service-account-key-file=%[5]s --service-account-signing-key-file=%[5]s --service-account-issuer=test
		--disable-admission-plugins=ServiceAccount --enable-priority-and-fairness=false`,
		router, apiServerPort, testca.CA, testca.Cert, testca.Key))
	if !poll(timeout, func() bool { return s.request(http.MethodGet, "namespaces/kube-system", "") == nil }) {
		t.Fatalf("the API server is not ready after %v\n%s\n%s", timeout, etcd.tail(), apiServer.tail())
	}
	return s
}

func startService(t *testing.T, name, flags string) *process {
	cmd := exec.Command(binary(name), strings.Fields(flags)...)
	cmd.Dir, cmd.Env = sandbox.Dir, []string{}
	return startProcess(t, cmd, sandbox.Dir, name)
}

// request calls the core API group of Kubernetes.
func (s *services) request(method, path, body string) error {
	req, err := http.NewRequest(method, apiServerURL+"/api/v1/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	res, err := s.client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if res.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %s", method, path, res.Status, answer)
	}
	return err
}
