package mirror

import (
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
)

// ciliumImage has what the containers of kOps's DaemonSet execute (v1.36.2:upup/models/cloudup/resources/addons/networking.cilium.io), and
// what the agent executes in turn. It lacks Envoy, which the agent starts only for a policy with HTTP rules.
func (m *Mirror) ciliumImage() image {
	if m.FakeCilium {
		return fakeImage("/bin/cilium-agent", "/bin/cilium-dbg", "/bin/sh", "/bin/bash", "/init-container.sh", "/install-plugin.sh", "/cni-uninstall.sh")
	}
	i := binaryImage("/usr/bin/cilium-agent", m.cilium("daemon"))
	// BusyBox's would prefer its own nsenter, which has no --cgroup
	maps.Copy(i.copies, map[string]string{
		"/usr/bin/cilium-dbg":              m.cilium("cilium-dbg"),
		"/usr/bin/cilium-health-responder": m.cilium("responder"),
		"/usr/bin/cilium-mount":            m.cilium("mount"),
		"/usr/bin/cilium-sysctlfix":        m.cilium("sysctlfix"),
		"/opt/cni/bin/cilium-cni":          m.cilium("cilium-cni"),
		"/init-container.sh":               m.cilium("init-container.sh"),
		"/install-plugin.sh":               m.cilium("install-plugin.sh"),
		"/cni-uninstall.sh":                m.cilium("cni-uninstall.sh"),
		"/cni/loopback":                    m.debian("usr/lib/cni/loopback"),
		"/usr/bin/clang":                   m.e2e("_clang/bin/clang-19"),
		"/bin/bash":                        m.debian("usr/bin/bash"),
		"/bin/sh":                          m.debian("usr/bin/dash"),
		"/usr/bin/nsenter":                 m.debian("usr/bin/nsenter"),
		"/usr/bin/env":                     m.debian("usr/bin/env"),
		"/usr/sbin/ip":                     m.debian("usr/bin/ip"),
	})
	i.libraries, _ = filepath.Glob(m.e2e("_clang/lib/*.so*")) // the pattern is valid
	m.addBusyBox(i.archive, "basename", "cat", "cp", "grep", "mkdir", "mount", "mv", "rm")
	m.addIptables(i.archive)
	// Without the sources the agent says what it misses.
	_ = filepath.WalkDir(m.cilium("bpf"), func(file string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			i.copies[filepath.Join("/var/lib/cilium", strings.TrimPrefix(file, m.cilium("")))] = file
		}
		return err
	})
	return i
}

func (m *Mirror) ciliumOperatorImage() image {
	const at = "/usr/bin/cilium-operator"
	if m.FakeCilium {
		return fakeImage(at)
	}
	return binaryImage(at, m.cilium("operator"))
}

func (m *Mirror) cilium(name string) string { return m.e2e("_cilium/" + name) }
