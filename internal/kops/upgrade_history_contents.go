package kops

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A contentChange is a version of Kubernetes that no longer starts with something in a file.
type contentChange struct {
	kubernetes int
	kind       fileKind
	// find returns what the file has to lose, in words that hold no secret.
	find func(file) []string
	// text is for a file that has it, and check for one whose content is not known. What they ask for, the previous version accepts.
	text, check string
	// source is a pull request of Kubernetes; 0 for the version's CHANGELOG.
	source int
}

const (
	schedulerGroup = "kubescheduler.config.k8s.io"
	strictSuffix   = " refuses unknown and repeated keys there, and the API server would not start."
)

// contentChanges was compiled from the CHANGELOGs, and from the API versions and decoders at each tag from 1.9 to 1.34. In all of those,
// the admission plugins, the kubelet and its credential providers have kept every version of their configuration, and so has encryption.
func contentChanges() []contentChange {
	return []contentChange{
		{
			kubernetes: 18, kind: encryptionConfig, find: valueAt("resources[].providers[].kms.cachesize", "0"),
			text:  "Remove FIELD: Kubernetes 1.18 refuses 0, which has meant the default, and the API server would not start.",
			check: "Check that FIELD has no cachesize of 0: Kubernetes 1.18 refuses that.",
		},
		{
			kubernetes: 23, kind: schedulerConfig, source: 104782,
			find: schedulerPlugins("NodeLabel", "ServiceAffinity", "NodePreferAvoidPods", "NodeResourcesLeastAllocated", "NodeResourcesMostAllocated", "RequestedToCapacityRatio"),
			text: "Replace FIELD, as https://kubernetes.io/docs/reference/scheduling/config/ says: Kubernetes 1.23 removes the plugin, and the scheduler would not start.",
		},
		{
			kubernetes: 23, kind: schedulerConfig, find: valueAt("apiVersion", schedulerGroup+"/v1beta1"), source: 104782,
			text: "Change FIELD to " + schedulerGroup + "/v1beta2: Kubernetes 1.23 removes v1beta1, and the scheduler would not start.",
		},
		{
			kubernetes: 24, kind: auditPolicy, find: valueAt("apiVersion", "audit.k8s.io/v1alpha1", "audit.k8s.io/v1beta1"), source: 108092,
			text:  "Change FIELD to audit.k8s.io/v1: Kubernetes 1.24 removes the audit policy's older versions, and the API server would not start.",
			check: "Check that FIELD has apiVersion audit.k8s.io/v1: Kubernetes 1.24 removes the older versions.",
		},
		{
			kubernetes: 24, kind: kubeconfig, find: valueAt("users[].user.exec.apiVersion", "client.authentication.k8s.io/v1alpha1"), source: 108616,
			text:  "Change FIELD to client.authentication.k8s.io/v1beta1, with a plugin that answers in that version: Kubernetes 1.24 removes v1alpha1.",
			check: "Check that FIELD has no exec plugin of client.authentication.k8s.io/v1alpha1: Kubernetes 1.24 removes that version.",
		},
		{
			kubernetes: 28, kind: schedulerConfig, find: schedulerPlugins("SelectorSpread"), source: 117720,
			text: "Replace FIELD with PodTopologySpread: " + schedulerGroup + "/v1 has no such plugin, and Kubernetes 1.28 and 1.29 remove the older versions.",
		},
		{
			kubernetes: 28, kind: schedulerConfig, find: valueAt("apiVersion", schedulerGroup+"/v1beta1", schedulerGroup+"/v1beta2"), source: 117649,
			text: "Change FIELD to " + schedulerGroup + "/v1: Kubernetes 1.28 removes v1beta2, and the scheduler would not start.",
		},
		{
			kubernetes: 29, kind: schedulerConfig, find: valueAt("apiVersion", schedulerGroup+"/v1beta3"), source: 119994,
			text: "Change FIELD to " + schedulerGroup + "/v1: Kubernetes 1.29 removes v1beta3, and the scheduler would not start.",
		},
		{
			kubernetes: 31, kind: encryptionConfig, find: strictly(encryptionKeys, "EncryptionConfiguration", "EncryptionConfig"),
			text:  "Correct or remove FIELD: Kubernetes 1.31" + strictSuffix,
			check: "Check that FIELD has no unknown or repeated key, such as cacheSize for cachesize: Kubernetes 1.31 refuses those.",
		},
		{
			kubernetes: 32, kind: admissionConfig, find: strictly(admissionKeys, "AdmissionConfiguration"), source: 128013,
			text:  "Correct or remove FIELD: Kubernetes 1.32" + strictSuffix,
			check: "Check that FIELD has no unknown or repeated key: Kubernetes 1.32 refuses those.",
		},
		{
			kubernetes: 32, kind: pluginConfig, find: strictQuota, source: 128038,
			text:  "Correct or remove FIELD: Kubernetes 1.32" + strictSuffix,
			check: "If FIELD configures ResourceQuota, check that it has no unknown or repeated key: Kubernetes 1.32 refuses those.",
		},
		{
			kubernetes: 32, kind: schedulerConfig, find: schedulerPlugins("AzureDiskLimits", "CinderLimits", "EBSLimits", "GCEPDLimits"),
			text: "Replace FIELD with NodeVolumeLimits: Kubernetes 1.32 removes the plugin, and the scheduler would not start.",
		},
	}
}

// changedContents returns the changes for what the control plane's files have in them.
func changedContents() (changes []Change) {
	for _, row := range contentChanges() {
		source := changelog(row.kubernetes)
		if row.source != 0 {
			source = fmt.Sprintf("https://github.com/kubernetes/kubernetes/pull/%d", row.source)
		}

		changes = append(changes, Change{kubernetes: row.kubernetes, inEditor: true, when: contentsWhere(row.kind, row.find), text: row.text, source: source})
		if row.check != "" {
			changes = append(changes, Change{kubernetes: row.kubernetes, once: true, when: unknownContents(row.kind), text: row.check, source: source})
		}
	}

	return append(changes, kmsChanges()...)
}

// kmsChanges are those of encryption with a KMS plugin. Kubernetes 1.28 already knows the feature gate KMSv1.
func kmsChanges() []Change {
	const source = "https://github.com/kubernetes/kubernetes/pull/121485"
	withoutGate := fieldsWhere(isNotOn, "kubeAPIServer.featureGates.KMSv1")

	return []Change{
		{kubernetes: 27, once: true, source: "https://kubernetes.io/blog/2023/05/16/kms-v2-moves-to-beta/",
			when: allOf(fieldsWhere(isOn, "kubeAPIServer.featureGates.KMSv2"), anyOf(contentsWhere(encryptionConfig, kmsProviders(true)), unknownContents(encryptionConfig))),
			text: "Before this stage, rewrite with another provider all that KMS v2 has encrypted, and take KMS v2 out of the configuration: " +
				"Kubernetes 1.27 cannot read the data of its alpha version. See FIELD."},
		{kubernetes: 29, once: true, withNewKops: true, fix: enableKMSv1, when: allOf(withoutGate, contentsWhere(encryptionConfig, kmsProviders(false))), source: source,
			text: "Set the API server's feature gate KMSv1 to true: Kubernetes 1.29 turns it off, and would not start with FIELD."},
		{kubernetes: 29, once: true, when: allOf(withoutGate, unknownContents(encryptionConfig)), source: source,
			text: "If FIELD has a kms provider without apiVersion v2, set KMSv1 to \"true\" in spec.kubeAPIServer.featureGates, or the API server does not start."},
	}
}

func changelog(kubernetes int) string {
	return fmt.Sprintf("https://github.com/kubernetes/kubernetes/blob/master/CHANGELOG/CHANGELOG-1.%d.md", kubernetes)
}

// contentsWhere finds what find returns for the files of a kind.
func contentsWhere(kind fileKind, find func(file) []string) condition {
	return func(c Cluster) (found []place) {
		for _, f := range c.files() {
			if f.kind != kind {
				continue
			}
			for _, entry := range find(f) {
				found = append(found, f.carriedBy.withEntry(entry))
			}
		}

		return found
	}
}

// unknownContents finds the files of some kinds that Muster cannot read.
func unknownContents(kinds ...fileKind) condition {
	return func(c Cluster) (found []place) {
		for _, f := range c.files() {
			if !slices.Contains(kinds, f.kind) || f.root.IsSet() {
				continue
			}

			where := f.namedBy
			if where.entry == "" && f.path != "" {
				where.path = "the file of " + where.path
			}
			found = append(found, where)
		}

		return found
	}
}

// valueAt finds the fields at a path of [below] that have one of some values.
func valueAt(dotted string, values ...string) func(file) []string {
	return func(f file) (found []string) {
		for _, field := range below(f.root, dotted) {
			if slices.Contains(values, field.Text()) {
				found = append(found, field.Path)
			}
		}

		return found
	}
}

// schedulerPlugins finds those of some plugins that a profile enables or configures. It may still disable them.
func schedulerPlugins(names ...string) func(file) []string {
	return func(f file) (found []string) {
		for _, name := range slices.Concat(below(f.root, "profiles[].plugins.*.enabled[].name"), below(f.root, "profiles[].pluginConfig[].name")) {
			if slices.Contains(names, name.Text()) {
				found = append(found, name.Text())
			}
		}

		return found
	}
}

// kmsProviders finds the providers of KMS v2, or those of KMS v1, which is the default.
func kmsProviders(v2 bool) func(file) []string {
	return func(f file) (found []string) {
		for _, kms := range below(f.root, "resources[].providers[].kms") {
			if isV2 := kms.At("apiVersion").Text() == "v2"; isV2 == v2 {
				found = append(found, kms.Path)
			}
		}

		return found
	}
}

func enableKMSv1(c Cluster, _ []place) []Edit {
	gates := c.field("kubeAPIServer.featureGates")
	return []Edit{{Path: gates.Path, value: withValue(gates.node, []string{"KMSv1"}, scalar("true"))}}
}

// A schema has the keys of each object in a file, by the path of [below] that leads to the object. "" is the root.
type schema map[string][]string

// The schemas are those of v1.32.13:staging/src/k8s.io/apiserver/pkg in Kubernetes's repository: apis/apiserver/v1, and
// admission/plugin/resourcequota/apis.
func encryptionKeys() schema {
	const provider = "resources[].providers[]"
	keys := schema{
		"":                     {"apiVersion", "kind", "resources"},
		"resources[]":          {"resources", "providers"},
		provider:               {"aescbc", "aesgcm", "secretbox", "identity", "kms"},
		provider + ".identity": {},
		provider + ".kms":      {"apiVersion", "name", "cachesize", "endpoint", "timeout"},
	}
	for _, cipher := range []string{".aescbc", ".aesgcm", ".secretbox"} {
		keys[provider+cipher], keys[provider+cipher+".keys[]"] = []string{"keys"}, []string{"name", "secret"}
	}

	return keys
}

func admissionKeys() schema {
	return schema{"": {"apiVersion", "kind", "plugins"}, "plugins[]": {"name", "path", "configuration"}}
}

func quotaKeys() schema {
	return schema{
		"":                                 {"apiVersion", "kind", "limitedResources"},
		"limitedResources[]":               {"apiGroup", "resource", "matchContains", "matchScopes"},
		"limitedResources[].matchScopes[]": {"scopeName", "operator", "values"},
	}
}

// strictly finds the repeated keys of a file of some kinds, and the keys that a schema lacks.
func strictly(keys func() schema, kinds ...string) func(file) []string {
	return func(f file) (found []string) {
		if !slices.Contains(kinds, f.root.At("kind").Text()) {
			return nil
		}

		for dotted, known := range keys() {
			objects := []Field{f.root}
			if dotted != "" {
				objects = below(f.root, dotted)
			}
			for _, object := range objects {
				found = append(found, unknownKeys(object, known)...)
			}
		}

		slices.Sort(found)
		if f.repeatsKeys {
			found = append(found, "the repeated key")
		}

		return found
	}
}

// plainKey matches no key of AES, which a missing space after "secret:" makes part of a key of YAML.
var plainKey = regexp.MustCompile(`^[A-Za-z_-]{1,20}$`)

func unknownKeys(object Field, known []string) (found []string) {
	for key, value := range object.Entries() {
		switch {
		case slices.Contains(known, key):
		case plainKey.MatchString(key):
			found = append(found, value.Path)
		default:
			found = append(found, strings.TrimSuffix("an unknown key of "+object.Path, " of "))
		}
	}

	return found
}

// strictQuota is for ResourceQuota, the only plugin that becomes strict. Others have the kind Configuration too.
func strictQuota(f file) []string {
	if strings.HasPrefix(f.root.At("apiVersion").Text(), "resourcequota.") {
		return strictly(quotaKeys, "Configuration")(f)
	}

	return strictly(quotaKeys, "ResourceQuotaConfiguration")(f)
}
