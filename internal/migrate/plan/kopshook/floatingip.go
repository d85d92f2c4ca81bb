package kopshook

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster/spec"
)

const (
	ownerStartName = "muster-address-start"
	ownerStartPath = "/etc/muster/hold-address.sh"
	// FloatingIPStatusPort is where the owner that [InstallFloatingIPOwner] adds reports whether it has its floating
	// IP.
	FloatingIPStatusPort = 7949
)

// FloatingIPOwnerArgs returns the arguments with which muster-agent claims, on AWS, the floating IP among addrs that is
// in its subnet.
func FloatingIPOwnerArgs(addrs []netip.Addr) []string {
	args := []string{"hold", "--on", "aws"}
	for _, a := range addrs {
		args = append(args, "--address", a.String())
	}
	return args
}

// InstallFloatingIPOwner returns the manifest of a control-plane group on AWS whose node claims one of c.Servers as its
// floating IP. An earlier installation is replaced.
func InstallFloatingIPOwner(manifest []byte, c Config) ([]byte, error) {
	if len(c.Servers) == 0 {
		return nil, errors.New("no floating IP given")
	}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	script := c.fetchScript("muster-agent") + fmt.Sprintf("exec \"$program\" %s --status :%d\n", strings.Join(FloatingIPOwnerArgs(c.Servers), " "), FloatingIPStatusPort)
	return reinstall(manifest, FloatingIPOwnerEntries(), UninstallFloatingIPOwner,
		spec.Set(appendPath(fileAssets), map[string]any{"name": ownerStartName, "path": ownerStartPath, "content": script}),
		spec.Set(appendPath(hooks), map[string]any{"name": iam.FloatingIPHook, "useRawManifest": true, "manifest": ownerUnit}),
	)
}

// UninstallFloatingIPOwner returns the manifest without what [InstallFloatingIPOwner] added, if anything.
func UninstallFloatingIPOwner(manifest []byte) ([]byte, error) {
	return FloatingIPOwnerEntries().removeFromManifest(manifest)
}

const ownerUnit = `[Unit]
Description=Muster holds the address of this node's group
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
ExecStartPre=+/bin/mkdir -p /opt/muster
ExecStart=/bin/sh ` + ownerStartPath + `
Restart=always
RestartSec=1
StartLimitInterval=0
RestartPreventExitStatus=78
OOMScoreAdjust=-900
CapabilityBoundingSet=CAP_NET_ADMIN
NoNewPrivileges=yes
ProtectSystem=strict
ReadWritePaths=-/opt/muster
ReadOnlyPaths=/run
InaccessiblePaths=-/run/systemd/private -/run/dbus/system_bus_socket -/run/containerd -/srv/kubernetes -/etc/kubernetes
ProtectHome=yes
PrivateDevices=yes
ProtectKernelTunables=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes

[Install]
WantedBy=multi-user.target
`
