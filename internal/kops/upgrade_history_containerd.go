package kops

import (
	"path"
	"regexp"
	"slices"

	"github.com/muster-dev/muster/internal/lists"
)

// containerdChanges returns the changes for containerd's configuration. [CheckSpec] has those that come with kOps's newer formats of it.
func containerdChanges() []Change {
	changes := []Change{
		{kubernetes: 20, inEditor: true, when: containerdConfigsWhere(disablesCRI), source: "v1.21.5:pkg/model/components/containerd.go:96",
			text: "Remove FIELD: the kubelet cannot use containerd without its CRI plugin."},
		{kubernetes: 20, once: true, inEditor: true, when: overridesWithCgroupfs, source: "v1.20.3:pkg/model/components/kubelet.go:233",
			text: "Set SystemdCgroup = true among runc's options in FIELD, and spec.kubelet.cgroupDriver to systemd: " +
				"the kubelet's default becomes systemd, and both need the same driver."},
		{kubernetes: 25, once: true, when: containerdConfigsWhere(mirrorsOnlyTheOldRegistry), source: registryFreeze,
			text: "Make sure that nodes can pull from registry.k8s.io, for which FIELD has no mirror: Kubernetes's images move there from k8s.gcr.io."},
		{kops: 26, once: true, inEditor: true, when: scriptsMatching(oldContainerdConfig), source: "v1.26.6:nodeup/pkg/model/containerd.go:39",
			text: "Change config-kops.toml to config.toml in FIELD in this stage: kOps 1.26 renames containerd's configuration."},
	}

	// containerd 2 is the default from these versions on (v1.34.3:pkg/model/components/containerd.go), and the last kOps has no other.
	// containerd 1.7 accepts what the rows ask for.
	for _, change := range []Change{
		{inEditor: true, when: containerdConfigsWhere(criValues("containerd.runtimes.*.runtime_type", equalTo("io.containerd.runtime.v1.linux", "io.containerd.runc.v1"))),
			text: "Change FIELD to io.containerd.runc.v2, and replace any systemd_cgroup, runtime_engine and runtime_root with the runtime's options " +
				"SystemdCgroup, BinaryName and Root: containerd 2 removes the older runtimes, and their pods would not start."},
		{inEditor: true, when: containerdConfigsWhere(criValues("containerd.default_runtime.runtime_type", hasText)),
			text: "Move the table of FIELD into runtimes, with the type io.containerd.runc.v2, and name it in default_runtime_name: containerd 2 ignores default_runtime."},
		{inEditor: true, when: containerdConfigsWhere(criValues("containerd.untrusted_workload_runtime.runtime_type", hasText)),
			text: "Move the table of FIELD to runtimes.untrusted: containerd 2 ignores untrusted_workload_runtime."},
		{inEditor: true, when: containerdConfigsWhere(criValues("containerd.snapshotter", equalTo("aufs"))),
			text: "Change FIELD to overlayfs: containerd 2 removes aufs, and no pod would start."},
		{inEditor: true, when: containerdConfigsWhere(criValues("registry.configs.*.tls.*", func(f Field) bool { return hasText(f) && !f.IsFalse() })),
			text: "Move FIELD to the registry's hosts.toml below registry.config_path: containerd 2 ignores the setting. " +
				"Move all mirrors there too, since containerd refuses them beside config_path."},
		{once: true, when: unknownContainerdConfigs,
			text: "Check that the configuration from FIELD has no runtime of version 1, no aufs and no registry.configs.*.tls: this stage brings containerd 2."},
	} {
		change.kops, change.kubernetes, change.source = 34, 32, "https://github.com/containerd/containerd/blob/v2.2.4/docs/containerd-2.0.md"
		changes = append(changes, change)
	}

	return changes
}

var (
	oldContainerdConfig = regexp.MustCompile(`/etc/containerd/config-kops\.toml`)
	// editsContainerdConfig needs a character before the path, so it matches no file asset's own path.
	editsContainerdConfig = regexp.MustCompile(`[^/]/etc/containerd/(config(-kops)?\.toml|conf\.d/)`)
)

// containerdDropIns are read by containerd 2.2 unless the configuration has other imports (v2.2.4:cmd/containerd/command/config.go:141).
const containerdDropIns = "/etc/containerd/conf.d/*.toml"

// A containerdConfig is a part of containerd's configuration that the spec supplies.
type containerdConfig struct {
	place place
	// root is absent if the content is not known.
	root Field
}

// containerdConfigs returns the parts that nodeup uses: configOverride or else configAdditions, and the files that containerd imports.
func (c Cluster) containerdConfigs() (all []containerdConfig) {
	s := subject{Spec: c.Spec}
	for _, g := range c.nodeGroups() {
		if s.effectiveField(g, "containerd", "skipInstall").IsTrue() {
			continue
		}

		config := containerdConfig{}
		if override := s.effectiveField(g, "containerd", "configOverride"); override.Text() != "" {
			config = containerdConfig{place{group: override.group, path: override.Path}, parse(c.Parsers.TOML, override.Text())}
			all = append(all, config)
		} else {
			all = append(all, additionsConfig(s.field("containerd", "configAdditions")), additionsConfig(g.field("containerd", "configAdditions")))
		}

		all = append(all, c.importedConfigs(config, c.assets(g))...)
	}

	return all
}

// additionsConfig returns the tables that nodeup makes of configAdditions.
func additionsConfig(additions match) containerdConfig {
	root := withValue(nil, []string{"version"}, scalar("2"))
	for text, value := range additions.Entries() {
		for _, key := range additionKeys(NewField(withValue(nil, []string{text}, value.node))) {
			root = withValue(root, key, value.node)
		}
	}

	return containerdConfig{place{group: additions.group, path: additions.Path}, NewField(root)}
}

// importedConfigs returns the file assets that a configuration imports. An import for which there is none has an unknown content.
func (c Cluster) importedConfigs(config containerdConfig, assets []asset) (all []containerdConfig) {
	patterns := lists.Map(config.root.At("imports").Items(), Field.Text)
	if len(patterns) == 0 {
		patterns = []string{containerdDropIns}
	}

	for _, pattern := range patterns {
		if !path.IsAbs(pattern) {
			pattern = path.Join("/etc/containerd", pattern)
		}

		// containerd config dump lists the file itself among its imports.
		isKnown := slices.Contains([]string{containerdDropIns, "/etc/containerd/config.toml", "/etc/containerd/config-kops.toml"}, pattern)
		for _, a := range assets {
			if matches, _ := path.Match(pattern, a.path); matches {
				all, isKnown = append(all, containerdConfig{a.place, parse(c.Parsers.TOML, a.content)}), true
			}
		}
		if !isKnown {
			all = append(all, containerdConfig{place: config.place.withEntry(pattern)})
		}
	}

	return all
}

// containerdConfigsWhere finds what find returns for each part of the configuration. An empty text stands for the whole part.
func containerdConfigsWhere(find func(root Field) []string) condition {
	return func(c Cluster) (found []place) {
		for _, config := range c.containerdConfigs() {
			for _, entry := range find(config.root) {
				found = append(found, config.place.withEntry(entry))
			}
		}

		return found
	}
}

// unknownContainerdConfigs finds the parts that Muster cannot read, and the scripts that may edit the configuration.
func unknownContainerdConfigs(c Cluster) (found []place) {
	for _, config := range c.containerdConfigs() {
		if !config.root.IsSet() {
			found = append(found, config.place)
		}
	}

	return append(found, scriptsMatching(editsContainerdConfig)(c)...)
}

// criFields returns the fields at a path of [below] in the CRI plugin's table, under each name that it has had.
func criFields(root Field, dotted string) (all []Field) {
	for _, plugin := range []string{"cri", criPlugin, imagesPlugin, runtimePlugin} {
		all = append(all, below(NewField(root.At("plugins", plugin).node), dotted)...)
	}

	return all
}

// criValues finds the CRI plugin's settings at a path that pass test.
func criValues(dotted string, test func(Field) bool) func(Field) []string {
	return func(root Field) (found []string) {
		for _, f := range criFields(root, dotted) {
			if test(f) {
				found = append(found, f.Path)
			}
		}

		return found
	}
}

func hasText(f Field) bool { return f.Text() != "" }

// disablesCRI finds Docker's own configuration of containerd. kOps ignores spec.containerd.configOverride for as long as nodes run Docker.
func disablesCRI(root Field) (found []string) {
	for _, plugin := range root.At("disabled_plugins").Items() {
		if equalTo("cri", criPlugin)(plugin) {
			found = append(found, "")
		}
	}

	return found
}

// overridesWithCgroupfs finds the configOverride of a cluster that runs containerd with cgroupfs, the default of both it and the kubelet.
func overridesWithCgroupfs(c Cluster) []place {
	override := c.field("containerd.configOverride")
	root := parse(c.Parsers.TOML, override.Text())
	drivers := slices.Concat(criFields(root, "containerd.runtimes.*.options.SystemdCgroup"), criFields(root, "systemd_cgroup"))

	usesDefaults := !c.field("kubelet.cgroupDriver").IsSet() && !slices.ContainsFunc(drivers, Field.IsTrue)
	return fieldIf(hasText(override) && c.field("containerRuntime").Text() == "containerd" && usesDefaults, "containerd.configOverride")
}

func mirrorsOnlyTheOldRegistry(root Field) (found []string) {
	for _, mirrors := range criFields(root, "registry.mirrors") {
		if hasOnlyTheOldRegistry(mirrors) {
			found = append(found, "")
		}
	}

	return found
}
