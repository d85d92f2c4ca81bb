package kops

import (
	"path"
	"slices"
	"strings"
)

// movedFiles returns the changes for where the control plane's files are, and for the files of kOps's own that a spec names.
func movedFiles() []Change {
	const (
		perNodeKey = "v1.19.3:nodeup/pkg/model/secrets.go:128"
		ownKeys    = "v1.22.6:nodeup/pkg/model/kube_apiserver.go:92"
		mounts     = notesOf + "1.22-NOTES.md:64"
		notGiven   = " Remove the setting, or name a file of your own from spec.fileAssets."
	)
	serverKey := kopsTokenKeys("server.key", "server.cert", "server.crt")

	// The edits of the list of keys come first, since their commands would undo what the operator does in an editor.
	changes := []Change{
		{kops: 22, fix: removeFound, when: kopsTokenKeys("service-account.key"), source: ownKeys,
			text: "Remove FIELD: that key of service account tokens is kOps's own, and kOps passes it by itself. From kOps 1.22 on, it has another path."},
		{kops: 20, fix: removeFound, when: serverKey, source: perNodeKey,
			text: "Remove FIELD: each control-plane node has another key in that file, and kOps 1.22 removes it. kOps passes the key of service account tokens by itself."},
		// kOps 1.18 has no default for the signing key, so only the stage's kOps may remove it. That keeps the key itself
		// (v1.19.3:upup/pkg/fi/vfs_castore.go:260).
		{kops: 19, once: true, withNewKops: true, fix: removeFound, when: serverKey, source: perNodeKey,
			text: "Remove FIELD in this stage: from kOps 1.19 on, each control-plane node has another key in that file. " +
				"kOps passes the previous key by itself, so service account tokens stay valid."},

		{kops: 19, once: true, inEditor: true, source: perNodeKey, text: "kOps 1.19 no longer writes the file of FIELD." + notGiven,
			when: filesWhere(func(_ Cluster, f file) bool { return f.kind != tokenKey && f.isAmong(filesUpTo118) })},
		{kops: 22, once: true, inEditor: true, source: ownKeys, text: "kOps 1.22 no longer writes the file of FIELD." + notGiven,
			when: filesWhere(func(c Cluster, f file) bool { return c.hides(f) && c.isWrittenUpTo121(f) })},
	}

	for _, pod := range []struct{ component, dir string }{{apiServer, apiServerDir}, {controllerManager, controllerManagerDir}} {
		isHidden := func(c Cluster, f file) bool {
			return f.component == pod.component && c.hides(f) && !f.isAmong(filesUpTo118) && !c.isWrittenUpTo121(f)
		}
		target := pod.dir + "/"
		why := ": kOps 1.22 no longer mounts the old directory into " + path.Base(pod.dir) + "."

		changes = append(changes,
			Change{kops: 22, once: true, inEditor: true, source: mounts, text: "Set a path in " + target + " for FIELD" + why,
				when: filesWhere(func(c Cluster, f file) bool { return isHidden(c, f) && f.isCarried() })},
			Change{kops: 22, once: true, inEditor: true, source: mounts, text: "Have whatever writes the file of FIELD write it to " + target + ", and change the path" + why,
				when: filesWhere(func(c Cluster, f file) bool { return isHidden(c, f) && !f.isCarried() })},
		)
	}

	return append(changes,
		Change{kops: 22, once: true, inEditor: true, when: filesWhere(Cluster.clashesIn122), source: ownKeys,
			text: "Choose another file name for FIELD: kOps 1.22 writes a file of that name into the component's directory, and no node boots with both."},
		Change{kops: 22, once: true, when: unknownContents(kubeconfig, encryptionConfig, admissionConfig, pluginConfig), source: mounts,
			text: "If FIELD names a file or socket in /srv/kubernetes other than ca.crt, move that into the component's own directory, such as /srv/kubernetes/kube-apiserver/."},
		Change{kops: 26, inEditor: true, when: filesWhere(Cluster.isPolicyInMountedDirectory), source: "v1.26.6:nodeup/pkg/model/kube_apiserver.go:700",
			text: "Set a path in /srv/kubernetes/kube-apiserver/audit/ for FIELD, and for any file of auditWebhookConfigFile: " +
				"kOps would mount the present directory twice, and the kubelet would refuse the API server's pod."},
	)
}

// StartsAPIServer reports whether the API server starts with the last patch of a release. kOps 1.26.6 alone mounts the audit policy's
// directory even if that is the API server's own, to which kOps 1.22 has sent it (https://github.com/kubernetes/kops/pull/15399).
func (c Cluster) StartsAPIServer(r Release) bool {
	return r != 26 || !slices.ContainsFunc(c.filesOfFields(), func(f file) bool {
		return f.kind == auditPolicy && (path.Dir(f.path) == apiServerDir || c.hides(f))
	})
}

// isPolicyInMountedDirectory reports whether a file is the audit policy, in a directory that every release mounts for another reason.
func (c Cluster) isPolicyInMountedDirectory(f file) bool {
	mounted := []string{c.auditLogDir(), "/srv/sshproxy", "/etc/ssl", "/etc/pki/tls", "/etc/pki/ca-trust"}
	return f.kind == auditPolicy && slices.Contains(mounted, path.Dir(f.path))
}

// auditLogDir returns the directory that the API server's pod has for its audit log; empty if there is none.
func (c Cluster) auditLogDir() string {
	if log := c.field("kubeAPIServer.auditLogPath").Text(); path.IsAbs(log) {
		return path.Dir(nodePath(log))
	}

	return ""
}

// The directories that the pods of the API server and the controller manager have from kOps 1.22 on.
const (
	apiServerDir         = srvKubernetes + "/kube-apiserver"
	controllerManagerDir = srvKubernetes + "/kube-controller-manager"
)

// The files that nodeup writes to /srv/kubernetes, by the last release that does (nodeup/pkg/model/secrets.go and kube_apiserver.go).
var (
	filesUpTo118 = []string{
		"server.cert", "proxy-client.cert", "proxy-client.key", "apiserver-aggregator.cert", "apiserver-aggregator-ca.cert", "kubelet-api.pem", "kubelet-api-key.pem",
	}
	filesUpTo121 = []string{
		"server.crt", "server.key", "service-account.key", "apiserver-aggregator.crt", "apiserver-aggregator.key", "apiserver-aggregator-ca.crt",
		"kubelet-api.crt", "kubelet-api.key", "known_tokens.csv",
	}
)

// isAmong reports whether a file is one of kOps's own in /srv/kubernetes, with one of some names.
func (f file) isAmong(names []string) bool {
	return !f.isCarried() && path.Dir(f.path) == srvKubernetes && slices.Contains(names, path.Base(f.path))
}

func (c Cluster) isWrittenUpTo121(f file) bool {
	return f.isAmong(filesUpTo121) || c.field("encryptionConfig").IsTrue() && f.isAmong([]string{"encryptionconfig.yaml"})
}

// kopsTokenKeys finds the keys of service account tokens that are files of kOps's own.
func kopsTokenKeys(names ...string) condition {
	return filesWhere(func(_ Cluster, f file) bool { return f.kind == tokenKey && f.isAmong(names) })
}

// filesWhere finds what carries the files that pass test, and what names them.
func filesWhere(test func(Cluster, file) bool) condition {
	return func(c Cluster) (found []place) {
		for _, f := range c.files() {
			if !test(c, f) {
				continue
			}
			if f.isCarried() {
				found = append(found, f.carriedBy)
			}
			found = append(found, f.namedBy)
		}

		return found
	}
}

// hides reports whether a component sees a file up to kOps 1.21, and not with 1.22 (v1.22.6:nodeup/pkg/model/kube_apiserver.go:705).
func (c Cluster) hides(f file) bool {
	var before, after []string
	switch f.component {
	case apiServer:
		before, after = []string{srvKubernetes, "/etc/kubernetes/pki/kube-apiserver"}, []string{apiServerDir, c.auditLogDir()}
	case controllerManager:
		before, after = []string{srvKubernetes}, []string{controllerManagerDir}
	}

	hasFile := func(dir string) bool { return dir != "" && strings.HasPrefix(f.path, dir+"/") }
	return slices.ContainsFunc(before, hasFile) && !slices.ContainsFunc(after, hasFile) && f.path != srvKubernetes+"/ca.crt"
}

// clashesIn122 reports whether a file asset is, or will be after its move, in a component's directory under a name that kOps takes there.
func (c Cluster) clashesIn122(f file) bool {
	taken := map[string][]string{
		apiServer:         append([]string{"service-account.pub", "etcd-ca.crt", "etcd-client.crt", "etcd-client.key"}, filesUpTo121...),
		controllerManager: {"ca.crt", "ca.key", "service-account.key"},
	}
	isThere := path.Dir(f.path) == apiServerDir || path.Dir(f.path) == controllerManagerDir

	// kOps writes its signing key only if the spec has none.
	name := path.Base(f.path)
	isFree := f.component == apiServer && name == "service-account.key" && c.field("kubeAPIServer.serviceAccountSigningKeyFile").IsSet()

	return f.isCarried() && (isThere || c.hides(f)) && slices.Contains(taken[f.component], name) && !isFree
}
