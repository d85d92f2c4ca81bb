package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/portforwardtest"
	"github.com/muster-dev/muster/internal/testing/porttest"
)

// gossipMesh is the cluster's gossip: muster-peer protokube for each control-plane node and one worker, on loopback. The API
// server forwards ports to them through a fake kubelet.
type gossipMesh struct {
	kubelet netip.AddrPort // of all nodes
	worker  string         // the worker's hosts file
	// controllers connects to the kops-controller of a node; nil where none runs.
	controllers func(node string) (net.Conn, error)
	// kubelets is what the kubelets of all nodes serve.
	kubelets *http.ServeMux

	at map[string]map[string]string // where a peer listens, by node and port
}

// The ports of kOps's two gossip meshes.
const (
	meshPort       = "3999"
	memberlistPort = "4000"
)

// startMesh starts a peer for each current control-plane node and for one worker. Later nodes do not gossip.
func (s *scene) startMesh() *gossipMesh {
	s.Helper()
	o := &gossipMesh{at: make(map[string]map[string]string), kubelets: http.NewServeMux()}
	seeds := ""
	for _, g := range s.observe().Cloud.Groups {
		for _, i := range g.Instances {
			if g.Role != cluster.RoleControlPlane && o.worker != "" {
				continue
			}
			hosts := filepath.Join(s.TempDir(), "hosts")
			write(s.T, hosts, "127.0.0.1\tlocalhost\n")
			mesh, memberlist := porttest.Loopback(s.T).String(), porttest.Loopback(s.T).String()
			args := []string{
				"protokube", "--cloud=metal", "--containerized=false", "--cluster=" + s.name, "--node-name=" + i.ID,
				"--gossip-listen=" + mesh, "--gossip-listen-secondary=" + memberlist, "--networks=172.20.0.0/16",
				"--hosts-file=" + hosts, "--state-dir=" + s.TempDir(), "--status=off",
			}
			if seeds != "" {
				args = append(args, "--seeds="+seeds)
			}
			seeds = mesh
			apitest.Run(s.T, binaryPath("muster-peer"), args...)
			if g.Role == cluster.RoleControlPlane {
				o.at[i.ID] = map[string]string{meshPort: mesh, memberlistPort: memberlist}
			} else {
				o.worker = hosts
			}
		}
	}
	o.kubelets.HandleFunc("/portForward/", o.forward)
	kubelets := httptest.NewTLSServer(o.kubelets)
	s.Cleanup(func() {
		kubelets.CloseClientConnections()
		kubelets.Close()
	})
	o.kubelet = kubelets.Listener.Addr().(*net.TCPAddr).AddrPort()
	return o
}

// forward implements a kubelet's /portForward/NAMESPACE/POD. The pod's name ends in its node's.
func (o *gossipMesh) forward(w http.ResponseWriter, r *http.Request) {
	pod, ok := strings.CutPrefix(r.URL.Path, "/portForward/kube-system/")
	at := strings.LastIndex(pod, "-i-")
	if !ok || at < 0 {
		http.Error(w, "no node runs "+pod, http.StatusNotFound)
		return
	}
	node := pod[at+1:]
	portforwardtest.Forward(w, r, func(port string) (net.Conn, error) {
		if port == strconv.Itoa(kops.ControllerPort) && o.controllers != nil {
			return o.controllers(node)
		}
		if o.at[node][port] == "" {
			return nil, fmt.Errorf("nothing listens on port %s of %s", port, node)
		}
		return net.Dial("tcp", o.at[node][port])
	})
}

// wantHostsEntry waits until the worker's hosts file has an address for the API.
func (s *scene) wantHostsEntry(o *gossipMesh, addr string) {
	s.Helper()
	eventually(s.T, time.Minute, "a worker's hosts file leads to "+addr, func(context.Context) error {
		data, err := os.ReadFile(o.worker)
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(data)) {
			if strings.HasPrefix(line, addr+"\t") && strings.Contains(line, "api.internal."+s.name) {
				return nil
			}
		}
		return fmt.Errorf("it has:\n%s", data)
	})
}
