package kops

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// takenPaths returns the changes with which nodeup begins to write a file. It exits if a file asset has the same path
// (v1.27.3:upup/pkg/fi/task.go:133).
func takenPaths() (changes []Change) {
	const credentialProviders = "/var/lib/kubelet/credential-provider.conf"

	for _, taken := range []struct {
		Versions
		path   string
		where  condition
		source string
	}{
		{Versions{Kops: 19}, "/etc/crictl.yaml", fieldsWhere(equalTo("containerd"), "containerRuntime"), "v1.19.3:nodeup/pkg/model/containerd.go:332"},
		{Versions{Kubernetes: 20}, "/etc/crictl.yaml", containerRuntimeUnset, "v1.20.3:nodeup/pkg/model/containerd.go:124"},
		{Versions{Kops: 23}, "/var/lib/kubelet/kubelet.conf", onClouds(), "v1.23.4:nodeup/pkg/model/kubelet.go:208"},
		{Versions{Kubernetes: 24}, "/etc/crictl.yaml", usesDocker, "v1.22.6:nodeup/pkg/model/containerd.go:127"},
		{Versions{Kops: 26}, "/etc/containerd/config.toml", fieldsWhere(isNotTrue, "containerd.skipInstall"), "v1.26.6:nodeup/pkg/model/containerd.go:39"},
		{Versions{Kubernetes: 27}, credentialProviders, onClouds(aws), "v1.27.3:nodeup/pkg/model/kubelet.go:478"},
		{Versions{Kubernetes: 29}, credentialProviders, onClouds(gce), "v1.29.2:nodeup/pkg/model/kubelet.go:522"},
	} {
		changes = append(changes, Change{
			kops: taken.Kops, kubernetes: taken.Kubernetes, once: true, inEditor: true, source: taken.source,
			when: allOf(taken.where, assetsWhere(func(a asset) bool { return a.path == taken.path })),
			text: "Remove FIELD, or give it another path: from this stage on, kOps writes " + taken.path + " itself, and no node boots with both.",
		})
	}

	return changes
}

// removedKubeletFlags returns the changes for flags that the kubelet gets from the operator's scripts, and not from the spec's fields. They are
// the differences in cmd/kubelet/app/options between Kubernetes's tags, and the flags of klog.
func removedKubeletFlags() (changes []Change) {
	for _, removed := range []struct {
		kubernetes int
		flags      string
	}{
		{15, "allow-privileged host-ipc-sources host-network-sources host-pid-sources"},
		{19, "bootstrap-checkpoint-path experimental-dockershim"},
		{21, "enable-cadvisor-json-endpoints"},
		{22, "chaos-chance"},
		{23, "experimental-bootstrap-kubeconfig seccomp-profile-root"},
		{24, "cni-bin-dir cni-cache-dir cni-conf-dir docker-endpoint dynamic-config-dir experimental-check-node-capabilities-before-mount " +
			"experimental-dockershim-root-directory image-pull-progress-deadline network-plugin network-plugin-mtu non-masquerade-cidr"},
		{25, "experimental-kernel-memcg-notification"},
		{26, "add-dir-header alsologtostderr log-backtrace-at log-dir log-file log-file-max-size logtostderr one-output skip-headers skip-log-headers stderrthreshold"},
		{27, "container-runtime master-service-namespace"},
		{30, "azure-container-registry-config"},
		{31, "iptables-drop-bit iptables-masquerade-bit keep-terminated-pod-volumes"},
	} {
		changes = append(changes, Change{
			kubernetes: removed.kubernetes, once: true, inEditor: true, source: changelog(removed.kubernetes),
			when: kubeletScriptsWhere(func(script string) []string {
				return slices.DeleteFunc(flagName.FindAllString(script, -1), func(flag string) bool { return !slices.Contains(strings.Fields(removed.flags), flag[2:]) })
			}),
			text: fmt.Sprintf("Remove FIELD: Kubernetes 1.%d removes the flag, and the kubelet would not start.", removed.kubernetes),
		})
	}

	return changes
}

var (
	flagName    = regexp.MustCompile(`--[a-z0-9-]+`)
	gatesFlag   = regexp.MustCompile(`--feature-gates[= ]["']?([\w=,]+)`)
	commentLine = regexp.MustCompile(`(?m)^\s*[#;].*`)
	// kubeletUnit matches the places from which systemd takes the kubelet's command line.
	kubeletUnit = regexp.MustCompile(`/kubelet\.service\.d/|/etc/sysconfig/kubelet\b`)
)

// scriptedGatesWhere finds the feature gates in the kubelet's scripts that pass test.
func scriptedGatesWhere(test func(name string, on bool) bool) condition {
	return kubeletScriptsWhere(func(script string) (found []string) {
		for _, flag := range gatesFlag.FindAllStringSubmatch(script, -1) {
			for gate := range strings.SplitSeq(flag[1], ",") {
				if name, value, _ := strings.Cut(gate, "="); test(name, isOn(NewField(scalar(value)))) {
					found = append(found, name)
				}
			}
		}

		return found
	})
}

// kubeletScriptsWhere finds what find returns for the kubelet's drop-ins, and for the scripts that write one or edit its flags.
func kubeletScriptsWhere(find func(script string) []string) condition {
	return func(c Cluster) (found []place) {
		for _, script := range c.scripts() {
			if !kubeletUnit.MatchString(script.path) && !kubeletUnit.MatchString(script.content) {
				continue
			}
			for _, entry := range find(script.content) {
				found = append(found, script.place.withEntry(entry))
			}
		}

		return found
	}
}

// scriptsMatching finds the scripts that have a pattern.
func scriptsMatching(pattern *regexp.Regexp) condition {
	return func(c Cluster) (found []place) {
		for _, script := range c.scripts() {
			if pattern.MatchString(script.path) || pattern.MatchString(script.content) {
				found = append(found, script.place)
			}
		}

		return found
	}
}

// scripts returns the file assets, hooks and parts of the user data that nodes get, without their comments. Only file assets have a path.
func (c Cluster) scripts() (all []asset) {
	for _, g := range c.nodeGroups() {
		scripts := c.assets(g)
		for _, entry := range slices.Concat(c.customizations(g, "hooks"), c.customizations(g, "additionalUserData")) {
			scripts = append(scripts, asset{place: place{group: entry.group, path: entry.Path}, content: textOf(entry.Field)})
		}
		all = lists.Union(all, scripts)
	}

	for i := range all {
		all[i].content = commentLine.ReplaceAllString(all[i].content, "")
	}

	return all
}
