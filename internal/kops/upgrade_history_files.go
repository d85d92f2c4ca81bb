package kops

import (
	"encoding/base64"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/lists"
)

// Parsers read files as the components do. They come from the caller, so that the node binaries do not link them.
type Parsers struct {
	// YAML reads the first document of a file, or JSON. StrictYAML also refuses a repeated key.
	YAML, StrictYAML, TOML func(data []byte, into any) error
}

// parse returns the root of a file's content; it is absent if the parser refuses that.
func parse(parser func([]byte, any) error, content string) Field {
	var value any
	var root yaml.Node
	if parser([]byte(content), &value) != nil || root.Encode(value) != nil {
		return Field{}
	}

	return NewField(&root)
}

// srvKubernetes has kOps's keys and certificates, and below it the file assets without a path.
const srvKubernetes = "/srv/kubernetes"

// nodePath returns a path in its shortest form, and as it is on any system but Container-Optimized OS, which has /etc/srv for /srv.
func nodePath(name string) string {
	if name = path.Clean(name); strings.HasPrefix(name, "/etc/srv/") {
		return strings.TrimPrefix(name, "/etc")
	}

	return name
}

// An asset is an entry of spec.fileAssets.
type asset struct {
	place         place
	path, content string
}

// contentOf returns the content of a file asset or of a part of the user data. nodeup takes base64 only without padding.
func contentOf(f Field) string {
	content := f.At("content").Text()
	if !f.At("isBase64").IsTrue() {
		return content
	}

	decoded, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(content, "=\r\n"))
	return string(decoded)
}

// nodeGroups returns the instance groups that run nodeup. A manifest that lacks the control plane's groups, or the others, gets one that
// overrides nothing in their place.
func (c Cluster) nodeGroups() []InstanceGroup {
	groups := slices.DeleteFunc(slices.Clone(c.Spec.Groups), func(g InstanceGroup) bool { return g.role() == "Bastion" })
	withRole := func(role string) InstanceGroup {
		return InstanceGroup{Spec: Field{Path: "spec", node: withValue(nil, []string{"role"}, scalar(role))}}
	}

	if !slices.ContainsFunc(groups, InstanceGroup.isControlPlane) {
		groups = append(groups, withRole("Master"))
	}
	if !slices.ContainsFunc(groups, func(g InstanceGroup) bool { return !g.RunsAPIServer() }) {
		groups = append(groups, withRole("Node"))
	}

	return groups
}

// customizations returns the entries of a list such as fileAssets or hooks that a group's nodes get, the group's own first.
func (c Cluster) customizations(g InstanceGroup, list string) (all []match) {
	isOwnRole := equalTo(g.role())
	if g.isControlPlane() {
		isOwnRole = equalTo("Master", "ControlPlane")
	}

	for _, entries := range []match{g.field(list), {Field: c.field(list)}} {
		for _, entry := range entries.Items() {
			roles := entry.At("roles").Items()
			if !entry.At("disabled").IsTrue() && (len(roles) == 0 || slices.ContainsFunc(roles, isOwnRole)) {
				all = append(all, match{Field: entry, group: entries.group})
			}
		}
	}

	return all
}

// assets returns the files that nodeup writes for a group. Of several with one path it writes the first
// (v1.35.2:nodeup/pkg/model/file_assets.go).
func (c Cluster) assets(g InstanceGroup) (all []asset) {
	for _, entry := range c.customizations(g, "fileAssets") {
		name := entry.At("name").Text()
		a := asset{place: place{group: entry.group, path: "the file asset " + name}, path: entry.At("path").Text(), content: contentOf(entry.Field)}
		if a.path == "" {
			a.path = path.Join(srvKubernetes, "assets", name)
		}
		if entry.At("isBase64").IsTrue() {
			a.place.path = "the base64 file asset " + name
		}

		a.path = nodePath(a.path)
		if !slices.ContainsFunc(all, func(earlier asset) bool { return earlier.path == a.path }) {
			all = append(all, a)
		}
	}

	return all
}

// assetsWhere finds the file assets that some node gets, and that pass test.
func assetsWhere(test func(asset) bool) condition {
	return func(c Cluster) (found []place) {
		for _, g := range c.nodeGroups() {
			for _, a := range c.assets(g) {
				if test(a) {
					found = append(found, a.place)
				}
			}
		}

		return found
	}
}

// fileKind is what a component takes a file for.
type fileKind int

const (
	opaqueFile fileKind = iota // a certificate, a key, a list of tokens or a socket
	tokenKey                   // signs or verifies service account tokens
	auditPolicy
	kubeconfig // of a webhook
	encryptionConfig
	admissionConfig
	pluginConfig // of an admission plugin
	schedulerConfig
)

// The components of the control plane, as the spec names them.
const (
	apiServer         = "kubeAPIServer"
	controllerManager = "kubeControllerManager"
	scheduler         = "kubeScheduler"
)

// fileFields are the fields that name a file and that nodeup passes on. It overwrites the others, such as the API server's tlsCertFile
// (v1.21.5:nodeup/pkg/model/kube_apiserver.go:282). No release has a field for the API server's egress selector, tracing or structured
// authorization, and structured authentication still has all its versions in Kubernetes 1.34.
var fileFields = []struct {
	component, field string
	kind             fileKind
}{
	{apiServer, "admissionControlConfigFile", admissionConfig},
	{apiServer, "auditPolicyFile", auditPolicy},
	{apiServer, "auditWebhookConfigFile", kubeconfig},
	{apiServer, "authenticationTokenWebhookConfigFile", kubeconfig},
	{apiServer, "authorizationWebhookConfigFile", kubeconfig},
	{apiServer, "clientCAFile", opaqueFile},
	{apiServer, "encryptionProviderConfig", encryptionConfig},
	{apiServer, "experimentalEncryptionProviderConfig", encryptionConfig},
	{apiServer, "kubeletCertificateAuthority", opaqueFile},
	{apiServer, "oidcCAFile", opaqueFile},
	{apiServer, "serviceAccountKeyFile", tokenKey},
	{apiServer, "serviceAccountSigningKeyFile", tokenKey},
	{apiServer, "tokenAuthFile", opaqueFile},
	{controllerManager, "authenticationKubeconfig", kubeconfig},
	{controllerManager, "authorizationKubeconfig", kubeconfig},
	{controllerManager, "tlsCertFile", opaqueFile},
	{controllerManager, "tlsPrivateKeyFile", opaqueFile},
	{scheduler, "authenticationKubeconfig", kubeconfig},
	{scheduler, "authorizationKubeconfig", kubeconfig},
}

// schedulerConfigPath is where a file asset takes the place of kOps's configuration (v1.25.4:nodeup/pkg/model/kube_scheduler.go:107).
const schedulerConfigPath = "/var/lib/kube-scheduler/config.yaml"

// A file is one that a component of the control plane reads.
type file struct {
	component string
	kind      fileKind
	path      string
	// namedBy is the field, or the entry in another file, that has the path.
	namedBy place
	// carriedBy has the content. It is zero if something other than the manifest supplies the file: kOps, a hook or the image.
	carriedBy place
	// root is absent if the content is not known.
	root        Field
	repeatsKeys bool
}

func (f file) isCarried() bool { return f.carriedBy != place{} }

// files returns what the control plane reads because the spec says so, and what those files name in turn.
func (c Cluster) files() (all []file) {
	if c.field("encryptionConfig").IsTrue() {
		all = append(all, file{component: apiServer, kind: encryptionConfig, namedBy: place{path: "kOps's secret encryptionconfig", isOutsideSpec: true}})
	}
	if c.Spec.Scheduler.IsSet() {
		object := place{path: "the KubeSchedulerConfiguration (clusteraddons/default in the state store)", isOutsideSpec: true}
		all = append(all, file{component: scheduler, kind: schedulerConfig, carriedBy: object, root: c.Spec.Scheduler})
	}

	for _, g := range c.nodeGroups() {
		if g.RunsAPIServer() {
			all = append(all, c.filesOf(g)...)
		}
	}

	return all
}

func (c Cluster) filesOf(g InstanceGroup) (all []file) {
	assets := c.assets(g)
	for _, f := range c.filesOfFields() {
		if f.component == apiServer || g.isControlPlane() {
			all = append(all, c.read(f, assets)...)
		}
	}

	hasSchedulerConfig := slices.ContainsFunc(assets, func(a asset) bool { return a.path == schedulerConfigPath })
	if hasSchedulerConfig && g.isControlPlane() {
		all = append(all, c.read(file{component: scheduler, kind: schedulerConfig, path: schedulerConfigPath}, assets)...)
	}

	return all
}

// kubeconfigsOfKops are written by every release.
var kubeconfigsOfKops = []string{"/var/lib/kube-controller-manager/kubeconfig", "/var/lib/kube-scheduler/kubeconfig"}

// filesOfFields returns the files that the fields name, without their content.
func (c Cluster) filesOfFields() (all []file) {
	isOverwritten := map[string]bool{
		"encryptionProviderConfig":             c.field("encryptionConfig").IsTrue(),
		"authenticationTokenWebhookConfigFile": c.field("authentication.aws").IsSet() || c.field("authentication.kopeio").IsSet(),
	}

	for _, row := range fileFields {
		field := c.Spec.Cluster.At(row.component, row.field)
		if field.Text() != "" && !isOverwritten[row.field] && !slices.Contains(kubeconfigsOfKops, field.Text()) {
			all = append(all, file{component: row.component, kind: row.kind, path: nodePath(field.Text()), namedBy: place{path: field.Path}})
		}
		for _, item := range field.Items() {
			all = append(all, file{component: row.component, kind: row.kind, path: nodePath(item.Text()), namedBy: place{path: field.Path, entry: item.Text()}})
		}
	}

	return all
}

// read returns a file with the content that a node's assets have for it, followed by the files that it names.
func (c Cluster) read(f file, assets []asset) []file {
	if a, ok := lists.Find(assets, func(a asset) bool { return a.path == f.path }); ok {
		f.carriedBy, f.root = a.place, parse(c.Parsers.YAML, a.content)
		f.repeatsKeys = f.root.IsSet() && !parse(c.Parsers.StrictYAML, a.content).IsSet()
	}

	var all []file
	for _, part := range append([]file{f}, f.inlinePlugins()...) {
		all = append(all, part)
		for _, named := range part.namedFiles() {
			all = append(all, c.read(named, assets)...)
		}
	}

	return all
}

// inlinePlugins returns the configurations of plugins that an admission configuration has in itself. The oldest format, which has no kind,
// is that of one plugin.
func (f file) inlinePlugins() (all []file) {
	if f.kind != admissionConfig || !f.root.IsSet() {
		return nil
	}

	roots := below(f.root, "plugins[].configuration")
	if !f.root.At("kind").IsSet() {
		roots = []Field{f.root}
	}
	for _, root := range roots {
		plugin := f
		plugin.kind, plugin.root, plugin.repeatsKeys = pluginConfig, Field{node: root.node}, false
		all = append(all, plugin)
	}

	return all
}

// references are the places in which one kind of file names another. No kind leads back to itself.
var references = []struct {
	in   fileKind
	at   string
	kind fileKind
}{
	{admissionConfig, "plugins[].path", pluginConfig},
	{pluginConfig, "kubeConfigFile", kubeconfig},
	{pluginConfig, "imagePolicy.kubeConfigFile", kubeconfig},
	{kubeconfig, "clusters[].cluster.certificate-authority", opaqueFile},
	{kubeconfig, "users[].user.client-certificate", opaqueFile},
	{kubeconfig, "users[].user.client-key", opaqueFile},
	{kubeconfig, "users[].user.tokenFile", opaqueFile},
	{kubeconfig, "users[].user.exec.command", opaqueFile},
	{encryptionConfig, "resources[].providers[].kms.endpoint", opaqueFile},
}

// namedFiles returns the files that f names, without their content.
func (f file) namedFiles() (all []file) {
	for _, ref := range references {
		if ref.in != f.kind {
			continue
		}

		for _, field := range below(f.root, ref.at) {
			name := strings.TrimPrefix(field.Text(), "unix://")
			isFoundInPATH := strings.HasSuffix(ref.at, "command") && !strings.Contains(name, "/")
			if name == "" || isFoundInPATH {
				continue
			}

			namedBy := f.carriedBy.withEntry(name)
			if !path.IsAbs(name) {
				name = path.Join(path.Dir(f.path), name)
			}
			all = append(all, file{component: f.component, kind: ref.kind, path: nodePath(name), namedBy: namedBy})
		}
	}

	return all
}

// below returns the fields that are set at a dotted path, in which "key[]" stands for each item of a list, and "*" for each entry of an object.
func below(f Field, dotted string) (found []Field) {
	step, rest, hasRest := strings.Cut(dotted, ".")

	next := []Field{f.At(step)}
	if key, isList := strings.CutSuffix(step, "[]"); isList {
		next = f.At(key).Items()
	}
	if step == "*" {
		next = nil
		for _, entry := range f.Entries() {
			next = append(next, entry)
		}
	}

	for _, child := range next {
		if hasRest {
			found = append(found, below(child, rest)...)
		} else if child.IsSet() {
			found = append(found, child)
		}
	}

	return found
}
