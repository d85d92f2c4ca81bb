package kopshook

import (
	"fmt"
	"net/netip"
	"path"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

const (
	configPath = "/etc/muster/node.yaml"
	startPath  = "/etc/muster/start-agent.sh"
	// caPath is a link to the cluster's CA, which start-agent.sh makes: the file is not
	// in the same place on all distributions (nodeup/pkg/model/context.go of kOps).
	caPath = "/run/muster/ca.crt"
	// kubeconfigPath is the kubelet's kubeconfig, with the certificate that nodeup obtained. kOps's API servers reject
	// anonymous readiness checks.
	kubeconfigPath = "/var/lib/kubelet/kubeconfig"
	// localBalancer is the listen address of the agent's balancer on the node.
	localBalancer = "127.0.0.1:7443"
)

// nodeConfig returns the agent's configuration. The node's name is left out, since it
// differs per node.
//
// A worker has two names in its hosts file, so both are services here: the agent
// would remove a name that is not configured.
func (c Config) nodeConfig() string {
	text := fmt.Sprintf(`# Written by muster install; muster uninstall takes it out of the spec.
cluster: %s
role: worker
ca: %s
services:
- name: api.internal
  addresses: %s
  adoptPort: %d
  balance: %s
  certificate: %s
  key: %[6]s
- name: kops-controller.internal
  addresses: %[7]s
  adoptPort: %[8]d
  check: /healthz
`, c.Cluster, caPath, formatAddrPortArray(c.Servers, kops.APIPort), kops.APIPort, localBalancer, kubeconfigPath, formatAddrPortArray(c.Servers, kops.ControllerPort), kops.ControllerPort)
	if c.FloatingIPs {
		text += fmt.Sprintf("endpointSlice:\n  standby: true\n  certificate: %s\n  key: %[1]s\n", kubeconfigPath)
	}
	return text
}

// UsesFloatingIPs reports whether a manifest has the owner of a floating IP, or an agent that was installed with
// [Config.FloatingIPs].
func UsesFloatingIPs(manifest []byte) bool {
	config, _ := Entry{List: fileAssets, Name: configName}.Find(manifest) // a manifest that cannot be read has neither
	content, _ := config.Fields["content"].(string)
	return strings.Contains(content, "\nendpointSlice:\n  standby: true\n") || FloatingIPOwnerEntries().In(manifest)
}

func formatAddrPortArray(addrs []netip.Addr, port uint16) (yamlArray string) {
	return "[" + lists.Join(addrs, func(a netip.Addr) string { return strconv.Quote(netip.AddrPortFrom(a, port).String()) }) + "]"
}

// fetchScript returns the start of a script, which downloads $program unless a file with its hash is present. A binary
// with another hash is never run, nor downloaded again until an operator intervenes: the unit does not restart after
// exit code 78.
func (c Config) fetchScript(name string) string {
	return fmt.Sprintf(`# Written by muster install. Fetches %s, proves it, and becomes it.
set -eu
%sdir=/opt/muster
# Container-Optimized OS runs programs from here only.
if [ -d /var/lib/toolbox ]; then dir=/var/lib/toolbox/muster; fi
program=$dir/%[1]s
proven() { echo "$sum  $1" | sha256sum -c - >/dev/null 2>&1; }
fetch() {
  if command -v curl >/dev/null; then curl -fsSL --connect-timeout 10 --max-time 40 -o "$1" "$url"
  else wget -q -T 40 -O "$1" "$url"; fi
}
if ! proven "$program"; then
  mkdir -p "$dir"
  if ! fetch "$program.new"; then
    echo "%[1]s: cannot fetch $url, trying again" >&2
    sleep 5
    exit 1
  fi
  if ! proven "$program.new"; then
    rm -f "$program.new"
    echo "%[1]s: $url does not have SHA-256 $sum; not run" >&2
    exit 78
  fi
  chmod 0755 "$program.new"
  mv "$program.new" "$program"
fi
`, name, c.selectBinary(name))
}

// startScript returns the script that fetches muster-agent and executes it.
func (c Config) startScript() string {
	return c.fetchScript("muster-agent") + fmt.Sprintf(`# nodeup has written the CA before it starts any service.
ca=/srv/kubernetes/ca.crt
if [ -e /etc/srv/kubernetes/ca.crt ]; then ca=/etc/srv/kubernetes/ca.crt; fi # Container-Optimized OS
mkdir -p %s
ln -sfn "$ca" %s
exec "$program" --config %s
`, path.Dir(caPath), caPath, configPath)
}
