package kube_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/kube"
)

// The plugin of kOps reads the state store, and so fails once the AWS login has ended.
func TestAnExecPluginThatFailsIsNoOutageOfTheAPI(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	defer server.Close()
	config := &rest.Config{
		Host: server.URL, Insecure: true,
		ExecProvider: &api.ExecConfig{APIVersion: "client.authentication.k8s.io/v1", Command: "false", InteractiveMode: api.NeverExecInteractiveMode},
	}

	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Get(server.URL)
	if err == nil {
		response.Body.Close()
	}
	if err == nil || !awslogin.IsBlamedBy(err.Error()) {
		t.Errorf("a run would not wait for a login after: %v", err)
	}

	prober, err := kube.NewProber(config, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if err := prober.Probe(t.Context()); err != nil {
		t.Errorf("while the server answers: %v", err)
	}
	server.Close()
	if prober.Probe(t.Context()) == nil {
		t.Error("the probe passes without a server")
	}
}
