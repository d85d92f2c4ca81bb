package mirror

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// An image is an entry point, and the files that it has in addition to the base layer.
type image struct {
	entrypoint string
	user       string
	libraries  []string // files that its programs get instead of Debian's shared libraries
	archive
}

// nonRoot is the user of the images whose pods have runAsNonRoot and name no user.
const nonRoot = "65532"

var minorRelease = regexp.MustCompile(`\d+\.\d+`)

// image returns the image of a name, without its repository, and of a tag.
func (m *Mirror) image(name, tag string) (image, bool) {
	release := minorRelease.FindString(tag)
	switch name {
	case "kube-apiserver", "kube-controller-manager", "kube-scheduler":
		return binaryImage("/usr/local/bin/"+name, filepath.Join(m.Kubernetes, name)), true
	case "kube-proxy":
		i := binaryImage("/usr/local/bin/"+name, filepath.Join(m.Kubernetes, name))
		m.addIptables(i.archive)
		return i, true
	case "kops-controller", "channels", "kube-apiserver-healthcheck", "kops-utils-cp":
		return binaryImage("/ko-app/"+name, m.kops(release, name)), true
	case "dns-controller":
		i := binaryImage("/ko-app/"+name, m.kops(release, name))
		i.user = nonRoot
		return i, true
	case "coredns":
		return binaryImage("/"+name, m.e2e(name)), true
	case "cloud-controller-manager":
		if m.WritesRoutes && release != "1.34" {
			return binaryImage("/"+name, m.e2e(name+"-1.36")), true
		}
		return binaryImage("/"+name, m.e2e(name+"-1.34")), true
	case "muster", "muster-agent":
		return binaryImage("/usr/bin/"+name, filepath.Join(m.Bin, name)), true
	case "etcd-manager-slim":
		return m.etcdManagerImage(tag), true
	case "etcd":
		return m.etcdImage(tag), true
	case "cilium":
		return m.ciliumImage(), true
	case "operator":
		return m.ciliumOperatorImage(), true
	// Calico's images have what kOps's manifest executes (v1.36.2:upup/models/cloudup/resources/addons/networking.projectcalico.org).
	case "cni":
		return fakeImage("/opt/cni/bin/install", "/opt/cni/bin/calico-ipam"), true
	case "node":
		return fakeImage("/usr/sbin/start_runit", "/bin/calico-node"), true
	case "kube-controllers":
		i := fakeImage("/usr/bin/kube-controllers", "/usr/bin/check-status")
		i.user = nonRoot
		return i, true
	case "busybox": // Debian's BusyBox has no nc -z, and its shell prefers its own nc to that in PATH
		return image{copies: map[string]string{"/bin/sh": m.debian("usr/bin/dash")}, links: map[string]string{"/bin/nc": "/fake"}}, true
	case "aws-ebs-csi-driver", "cinder-csi-plugin", "hcloud-cloud-controller-manager", "openstack-cloud-controller-manager":
		return fakeImage("/bin/" + name), true
	case "hcloud-csi-driver":
		return fakeImage("/bin/"+name, "/bin/"+name+"-node", "/bin/"+name+"-controller"), true
	case "pause", "cluster-proportional-autoscaler", "aws-node-termination-handler", "cluster-autoscaler", "karpenter",
		"csi-node-driver-registrar", "csi-provisioner", "csi-attacher", "csi-resizer", "livenessprobe", "node-probe", "web", "webhook":
		return fakeImage("/" + name), true
	}
	return image{}, false
}

func binaryImage(at, from string) image {
	return image{entrypoint: at, copies: map[string]string{at: from}, links: map[string]string{}}
}

// fakeImage has the fake under some names, of which the first is the entry point.
func fakeImage(paths ...string) image {
	i := image{entrypoint: paths[0], copies: map[string]string{}, links: map[string]string{}}
	for _, path := range paths {
		i.links[path] = "/fake"
	}
	return i
}

func (m *Mirror) etcdManagerImage(tag string) image {
	const at = "/ko-app/etcd-manager"
	i := fakeImage(at)
	i.texts = map[string]string{"/tag": tag} // the fake behaves as that release
	if m.Etcd != "" {
		i = binaryImage(at, filepath.Join(m.Etcd, "etcd-manager-"+tag))
		i.copies["/usr/bin/nsenter"] = m.debian("usr/bin/nsenter") // that of kOps 1.35 calls it
	}
	m.addBusyBox(i.archive, "sh", "mkfifo", "tee") // kOps 1.35 starts etcd-manager from a shell
	return i
}

// etcdImage has no working etcd for a version that was not built. etcd-manager's pod has one image for each minor version, and starts only
// one. Without image volumes, its init containers copy etcd and etcdctl out of each (v1.36.2:pkg/model/components/etcdmanager/model.go).
func (m *Mirror) etcdImage(tag string) image {
	const at = "/usr/local/bin/etcd"
	i := image{texts: map[string]string{at + "ctl": unusedProgram}, links: map[string]string{}}
	etcd := filepath.Join(cmp.Or(m.Etcd, m.e2e("")), "etcd-"+tag)
	_, err := os.Stat(etcd)
	if err != nil {
		i.texts[at] = unusedProgram
		return i
	}

	i.copies = map[string]string{at: etcd}
	return i
}

func (m *Mirror) addBusyBox(a archive, commands ...string) {
	a.copies["/bin/busybox"] = m.debian("usr/bin/busybox")
	for _, name := range commands {
		a.links["/bin/"+name] = "busybox"
	}
}

func (m *Mirror) addIptables(a archive) {
	const tool = "/usr/sbin/xtables-nft-multi"
	a.copies[tool] = m.debian(tool)
	extensions, _ := filepath.Glob(m.debian(libraryDir + "/xtables/*")) // the pattern is valid
	for _, file := range extensions {
		a.copies[strings.TrimPrefix(file, m.RootFS)] = file
	}
	for _, name := range []string{"iptables", "iptables-save", "iptables-restore", "ip6tables", "ip6tables-save", "ip6tables-restore"} {
		a.links["/usr/sbin/"+name] = tool
	}
}

// baseLayer is in every image.
func (m *Mirror) baseLayer() archive {
	return archive{
		copies: map[string]string{"/fake": m.e2e("fake"), "/go-runner": filepath.Join(m.Bin, "kube-log-runner")},
		texts:  m.Files,
		dirs:   []string{"/tmp"},
	}
}
