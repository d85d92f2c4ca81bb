package kopshook

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/packaging"
)

const (
	peerStartName = "muster-peer-start"
	peerStartPath = "/etc/muster/start-peer.sh"
	// peerHookName is the name of the packaged unit, so that no node runs two takeovers.
	peerHookName = "muster-protokube"
)

// InstallPeer returns the manifest of an InstanceGroup whose nodes fetch muster-peer and run its takeover once protokube runs. An earlier
// installation is replaced. Of c it uses URL, SHA256 and Binaries.
func InstallPeer(manifest []byte, c Config) ([]byte, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	script := c.fetchScript("muster-peer") + `exec "$program" "$@"` + "\n"
	return reinstall(manifest, PeerEntries(), UninstallPeer,
		spec.Set(appendPath(fileAssets), map[string]any{"name": peerStartName, "path": peerStartPath, "content": script}),
		spec.Set(appendPath(hooks), map[string]any{"name": peerHookName, "useRawManifest": true, "manifest": takeoverUnit()}),
	)
}

// UninstallPeer returns the manifest without what [InstallPeer] added, if anything.
func UninstallPeer(manifest []byte) ([]byte, error) {
	return PeerEntries().removeFromManifest(manifest)
}

// takeoverUnit returns the packaged systemd unit that runs muster-peer takeover, adapted to run the start script.
func takeoverUnit() string {
	var b strings.Builder
	for line := range strings.Lines(packaging.TakeoverUnit) {
		key, _, _ := strings.Cut(line, "=")
		switch {
		case strings.HasPrefix(line, "#"), key == "Documentation":
			continue
		case key == "ExecStart":
			line = strings.Replace(line, "/usr/bin/muster-peer", "/bin/sh "+peerStartPath, 1)
		case key == "RestartPreventExitStatus":
			line = strings.TrimSuffix(line, "\n") + " 78\n"
		}
		b.WriteString(line)
	}
	return strings.TrimLeft(b.String(), "\n")
}
