package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// writeKubeconfig writes a kubelet's, with the subject that kops-controller gives it (v1.36.2:cmd/kops-controller/pkg/server/server.go,
// issueCert).
func (l *listSite) writeKubeconfig(dir, node string) error {
	cert, key := testca.Encode(l.scene.T, l.scene.site.ca.Client(l.scene.T, "system:node:"+node, "system:nodes"))
	return clientcmd.WriteToFile(api.Config{
		CurrentContext: "local", Contexts: map[string]*api.Context{"local": {AuthInfo: "kubelet"}},
		AuthInfos: map[string]*api.AuthInfo{"kubelet": {ClientCertificateData: cert, ClientKeyData: key}},
	}, filepath.Join(dir, "kubeconfig"))
}

// workersFollowTheSlice lists the control-plane node as its API server would. Workers go there while the held address is
// silent, and only then.
func (l *listSite) workersFollowTheSlice() {
	s := l.scene
	member := s.living(cluster.RoleControlPlane)[0]
	_, err := s.kube.Client.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).Create(s.Context(), &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Name: "kubernetes", Labels: map[string]string{discoveryv1.LabelServiceName: "kubernetes"}},
		AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{member.Addr.String()}}},
		Ports: []discoveryv1.EndpointPort{{Name: new("https"), Port: new(int32(443))}},
	}, metav1.CreateOptions{})
	if err != nil {
		s.Fatal(err)
	}
	l.eachWorker("has heard of the node's own address", func(dir string) error {
		return shell(fmt.Sprintf("%s status --config %s/node.yaml | grep '%s:443 *standby *up'", binaryPath("muster-agent"), dir, member.Addr))
	})
	l.wantHosts(member.FloatingIPs[0])
	l.floatingIP.Load().send()
	l.wantHosts(member.Addr, member.FloatingIPs[0]) // an adopted address stays, behind those that answer
	l.floatingIP.Load().send(netip.AddrPortFrom(member.Addr, 443))
	l.wantHosts(member.FloatingIPs[0])
}

func (l *listSite) wantHosts(want ...netip.Addr) {
	l.scene.Helper()
	l.eachWorker(fmt.Sprint("has the API at ", want), func(dir string) error {
		content, err := os.ReadFile(dir + "/hosts")
		if got := hosts.Lookup(content, "api.internal."+l.scene.name); err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("it has %v", got)
		}
		return err
	})
}

// eachWorker waits until a check of each worker's files passes.
func (l *listSite) eachWorker(what string, check func(dir string) error) {
	l.scene.Helper()
	for _, i := range l.scene.living(cluster.RoleNode) {
		eventually(l.scene.T, time.Minute, i.ID+" "+what, func(context.Context) error { return check(filepath.Join(l.dir, i.ID)) })
	}
}
