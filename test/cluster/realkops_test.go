package cluster

import (
	"crypto/rand"
	"crypto/rsa"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/offline"
)

// realKops makes the real kOps ready: muster runs $KOPS.
func (s *setup) realKops() {
	s.Helper()
	fixture.Env(s, "KOPS")
	s.environKops()
	// What a sample lacks are secrets: they are made as kOps makes them.
	key := filepath.Join(s.TempDir(), "id.pub")
	write(s.T, key, string(sshKey(s)))
	s.kops("create", "secret", "sshpublickey", "admin", "--ssh-public-key", key)
	s.kops("create", "keypair", "kubernetes-ca", "--primary")
}

// environKops sets the environment of the real kOps.
func (s *setup) environKops() {
	s.Helper()
	s.registry = offline.ServeDownloads(s.T)
	s.Setenv("KOPS_STATE_STORE", stateStore)
	s.Setenv("KOPS_CLUSTER_NAME", s.name)
	s.Setenv("HOME", s.TempDir())
}

// kops runs the real kOps 1.36.
func (s *setup) kops(args ...string) string {
	s.Helper()
	return s.runKops("KOPS", args)
}

// kopsBefore runs the real kOps 1.35.
func (s *setup) kopsBefore(args ...string) string {
	s.Helper()
	return s.runKops("KOPS_BEFORE", args)
}

func (s *setup) runKops(variable string, args []string) string {
	s.Helper()
	out, err := exec.CommandContext(s.Context(), fixture.Env(s, variable), args...).CombinedOutput()
	if err != nil {
		s.Fatalf("kops %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func sshKey(s *setup) []byte {
	s.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		s.Fatal(err)
	}
	public, err := ssh.NewPublicKey(&key.PublicKey)
	if err != nil {
		s.Fatal(err)
	}
	return ssh.MarshalAuthorizedKey(public)
}
