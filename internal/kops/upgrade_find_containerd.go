package kops

import (
	"encoding/csv"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// usesContainerd2 reports whether a value of containerd.version, which may be absent, means containerd 2. The default depends
// on Kubernetes (v1.36.2:pkg/model/components/containerd.go:49), and kOps 1.37 runs nothing older, whatever is pinned today.
func (s subject) usesContainerd2(version match) bool {
	switch {
	case s.release.Has(RequiresContainerd21):
		return true
	case version.Text() != "":
		return parseSemver(version.Text()).atLeast(2, 0)
	default:
		return !parseSemver(s.field("kubernetesVersion").Text()).before(1, 32)
	}
}

// generatesConfig reports whether nodeup writes containerd's configuration for a group, and whether for containerd 2.
func (s subject) generatesConfig(g InstanceGroup) (generates, forContainerd2 bool) {
	return !s.effectiveField(g, "containerd", "configOverride").IsSet(), s.usesContainerd2(s.effectiveField(g, "containerd", "version"))
}

// withVersionUnset returns containerd.version with the kops edit flags that unset it, and runc and packages if set.
func withVersionUnset(containerd match) match {
	m := containerd.at("version").withUnset()
	for _, key := range []string{"runc", "packages"} {
		if other := containerd.at(key); other.IsSet() {
			m = m.withKopsEditFlags(other.withUnset().edit...)
		}
	}
	return m
}

func findOldContainerdWithoutRunc(s subject) (specFields []match) {
	c := s.field("containerd")
	hasRunc := parseSemver(c.At("runc", "version").Text()).atLeast(1, 1) || c.At("runc", "packages").IsSet()
	return withVersionUnset(c).when(parseSemver(c.At("version").Text()).before(1, 6) && !hasRunc && !c.At("skipInstall").IsTrue())
}

func findContainerdOlderThan21(s subject) (specFields []match) {
	for _, c := range s.clusterAndGroupFields("containerd") {
		specFields = append(specFields, withVersionUnset(c).when(parseSemver(c.At("version").Text()).before(2, 1))...)
	}
	return specFields
}

// groupAheadOfContainerd finds a group that is configured for containerd 2 but gets containerd 1, since kOps chooses
// the binary by the cluster's version alone (v1.36.2:pkg/nodemodel/wellknownassets/containerd.go:38).
func groupAheadOfContainerd(s subject, g InstanceGroup) []match {
	generates, forContainerd2 := s.generatesConfig(g)
	installs1 := !s.usesImageContainerd(g) && !s.usesContainerd2(s.field("containerd", "version")) && !s.field("containerd", "packages").IsSet()
	return g.field("containerd", "version").withUnset().when(generates && forContainerd2 && installs1)
}

// usesImageContainerd reports whether a group's nodes run the containerd of their image.
func (s subject) usesImageContainerd(g InstanceGroup) bool {
	os, _ := OSOf(g.Spec.At("image").Text())
	return os.Distribution == Flatcar || os.Distribution == ContainerOS || s.effectiveField(g, "containerd", "skipInstall").IsTrue()
}

// containerdOfImage matches a group that runs its image's own containerd, if kOps relies on a recent containerd there.
func containerdOfImage(s subject, g InstanceGroup) []match {
	generates, forContainerd2 := s.generatesConfig(g)
	needsImageVolumes := s.release.Has(ImageVolumes) && g.isControlPlane()
	return g.field("image").when(s.usesImageContainerd(g) && (generates && forContainerd2 || needsImageVolumes))
}

func findNonPositiveNRITimeouts(s subject) (specFields []match) {
	for _, nri := range s.clusterAndGroupFields("containerd", "nri") {
		for _, key := range []string{"pluginRequestTimeout", "pluginRegistrationTimeout"} {
			timeout, err := time.ParseDuration(nri.At(key).Text())
			specFields = append(specFields, nri.at(key).withUnset().when(nri.At("enabled").IsTrue() && err == nil && timeout <= 0)...)
		}
	}
	return specFields
}

// mirrorsWithPath finds mirrors that need override_path.
func mirrorsWithPath(s subject) (all []match) {
	hasPath := func(endpoint Field) bool {
		u, err := url.Parse(endpoint.Text())
		return err == nil && u.Host != "" && strings.Trim(u.Path, "/") != "" && !strings.HasSuffix(strings.TrimRight(u.Path, "/"), "/v2")
	}
	for _, c := range s.clusterAndGroupFields("containerd") {
		mirrors := c.at("registryMirrors")
		for _, endpoints := range mirrors.Entries() {
			all = append(all, mirrors.when(!c.At("configOverride").IsSet() && slices.ContainsFunc(endpoints.Items(), hasPath))...)
		}
	}
	return all
}

// mirrorsWithOwnFile finds the mirrors for which a group's nodes also get a file asset. Up to kOps 1.35, that file had no effect beside them.
func mirrorsWithOwnFile(s subject, g InstanceGroup) []match {
	if generates, _ := s.generatesConfig(g); !generates || g.role() == "Bastion" || s.effectiveField(g, "containerd", "skipInstall").IsTrue() {
		return nil
	}

	assets := Cluster{Spec: s.Spec}.assets(g)
	for _, mirrors := range []match{s.field("containerd", "registryMirrors"), g.field("containerd", "registryMirrors")} {
		for registry := range mirrors.Entries() {
			mirrors.detail = path.Join("/etc/containerd/certs.d", strings.Replace(registry, "*", "_default", 1), "hosts.toml")
			if slices.ContainsFunc(assets, func(a asset) bool { return a.path == mirrors.detail }) {
				return []match{mirrors}
			}
		}
	}
	return nil
}

// onlyForContainerd1 matches, outside comments, what containerd 2 has removed
// (https://github.com/containerd/containerd/blob/v2.2.4/docs/containerd-2.0.md).
var onlyForContainerd1 = regexp.MustCompile(`(?m)^[^#\n]*(io\.containerd\.(runtime\.v1\.linux|runc\.v1)["']\s*(#|$)|snapshotter\s*=\s*["']aufs|registry\.configs\..*\.tls\])`)

func findOverridesForContainerd1(s subject) (specFields []match) {
	for _, override := range s.clusterAndGroupFields("containerd", "configOverride") {
		specFields = append(specFields, override.when(onlyForContainerd1.MatchString(override.Text()))...)
	}
	return specFields
}

// containerd 1's CRI plugin, and the two plugins that its settings moved to in containerd 2.
const (
	criPlugin     = "io.containerd.grpc.v1.cri"
	imagesPlugin  = "io.containerd.cri.v1.images"
	runtimePlugin = "io.containerd.cri.v1.runtime"
)

// tomlKey is the path of a setting in containerd's configuration.
type tomlKey []string

// additionKeys returns the keys of configAdditions, split as nodeup splits them. Their values can be passwords.
func additionKeys(additions Field) (keys []tomlKey) {
	for text := range additions.Entries() {
		r := csv.NewReader(strings.NewReader(text))
		r.Comma = '.'
		if key, err := r.Read(); err == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

func (k tomlKey) String() string {
	parts := slices.Clone(k)
	for i, part := range parts {
		if strings.Contains(part, ".") {
			parts[i] = strconv.Quote(part)
		}
	}
	return strings.Join(parts, ".")
}

// belowCRIPlugin returns the rest of a key below the old CRI plugin; nil for any other key.
func (k tomlKey) belowCRIPlugin() tomlKey {
	if len(k) < 3 || k[0] != "plugins" || k[1] != criPlugin {
		return nil
	}
	return k[2:]
}

// inVersion3 returns the key that a setting of configuration version 2 has in version 3. containerd moves them itself only in a
// file of version 2 (migrateConfig in containerd's plugins/cri/images/plugin.go and plugins/cri/runtime/plugin.go).
func (k tomlKey) inVersion3() tomlKey {
	rest := k.belowCRIPlugin()
	if rest == nil {
		return k
	}
	switch rest[0] {
	case "disable_tcp_service", "stream_server_address", "stream_server_port", "stream_idle_timeout", "enable_tls_streaming", "x509_key_pair_streaming":
		return k
	case "sandbox_image":
		return tomlKey{"plugins", imagesPlugin, "pinned_images", "sandbox"}
	case "registry", "image_decryption", "max_concurrent_downloads", "image_pull_progress_timeout", "image_pull_with_sync_fs", "stats_collect_period":
		return append(tomlKey{"plugins", imagesPlugin}, rest...)
	case "containerd":
		if len(rest) == 2 && slices.Contains([]string{"snapshotter", "disable_snapshot_annotations", "discard_unpacked_layers"}, rest[1]) {
			return tomlKey{"plugins", imagesPlugin, rest[1]}
		}
	}
	return append(tomlKey{"plugins", runtimePlugin}, rest...)
}

// inVersion4 returns the key that a setting of configuration version 3 has in version 4, in which containerd's servers are plugins
// (serviceMigrate in containerd v2.3.6:cmd/containerd/server/config/config.go).
func (k tomlKey) inVersion4() tomlKey {
	if len(k) != 2 {
		return k
	}
	const server = "io.containerd.server.v1."
	switch table, field := k[0], k[1]; {
	case table == "metrics" && field == "grpc_histogram":
		return tomlKey{"plugins", "io.containerd.metrics.v1.grpc-prometheus", field}
	case table == "grpc" && strings.HasPrefix(field, "tcp_"):
		return tomlKey{"plugins", server + "grpc-tcp", strings.TrimPrefix(field, "tcp_")}
	case table == "metrics", table == "grpc", table == "ttrpc", table == "debug" && slices.Contains([]string{"address", "uid", "gid"}, field):
		return tomlKey{"plugins", server + table, field}
	}
	return k
}

// configAdditions returns the two places from which a group's nodes get configAdditions.
func (s subject) configAdditions(g InstanceGroup) []match {
	return []match{s.field("containerd", "configAdditions"), g.field("containerd", "configAdditions")}
}

func additionsOfVersion2(s subject, g InstanceGroup) []match {
	if generates, forContainerd2 := s.generatesConfig(g); !generates || !forContainerd2 {
		return nil
	}
	return s.movedAdditions(g, tomlKey.inVersion3)
}

// additionsOfVersion3 concerns the groups that get containerd 2.3 or later from kOps, which is its default.
func additionsOfVersion3(s subject, g InstanceGroup) []match {
	generates, _ := s.generatesConfig(g)
	if !generates || s.usesImageContainerd(g) || parseSemver(s.effectiveField(g, "containerd", "version").Text()).before(2, 3) {
		return nil
	}
	return s.movedAdditions(g, tomlKey.inVersion4)
}

// movedAdditions finds the keys that have moved, unless the spec has the new key too.
func (s subject) movedAdditions(g InstanceGroup, move func(tomlKey) tomlKey) (all []match) {
	places := s.configAdditions(g)
	present := append(additionKeys(places[0].Field), additionKeys(places[1].Field)...)
	for _, m := range places {
		var missing []string
		for _, key := range additionKeys(m.Field) {
			if moved := move(key); !slices.ContainsFunc(present, func(k tomlKey) bool { return slices.Equal(k, moved) }) {
				missing = append(missing, moved.String())
			}
		}
		m.detail = strings.Join(missing, ", ")
		all = append(all, m.when(len(missing) > 0)...)
	}
	return all
}

// registryTLSWithMirrors finds configAdditions that set a registry's TLS next to registryMirrors, for containerd 1.
func registryTLSWithMirrors(s subject, g InstanceGroup) (all []match) {
	generates, forContainerd2 := s.generatesConfig(g)
	if !generates || forContainerd2 || !s.effectiveField(g, "containerd", "registryMirrors").IsSet() {
		return nil
	}
	isTLS := func(key tomlKey) bool {
		rest := key.belowCRIPlugin()
		return len(rest) > 4 && rest[0] == "registry" && rest[1] == "configs" && rest[3] == "tls"
	}
	for _, m := range s.configAdditions(g) {
		all = append(all, m.when(slices.ContainsFunc(additionKeys(m.Field), isTLS))...)
	}
	return all
}
