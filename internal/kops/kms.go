package kops

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/lists"
)

// KMSUse is what a spec shows of programs on the control plane that call AWS KMS themselves.
type KMSUse struct {
	// Fields are the paths of the fields that show it; none if there is no sign of such a program.
	Fields []string
	// Keys are the ARNs of the keys that those fields name.
	Keys []string
}

var (
	kmsKey = regexp.MustCompile(`arn:[\w-]+:kms:[\w-]+:\d+:key/[\w-]+`)
	// kmsCaller matches the ARN of a key or an alias, the plugin of kubernetes-sigs, and the AWS CLI.
	kmsCaller   = regexp.MustCompile(`arn:[\w-]+:kms:|aws-encryption-provider|\baws\b.* kms (de|en)crypt\b`)
	kmsProvider = regexp.MustCompile(`\bkms"?\s*:`)
)

// DirectKMSUse finds the programs that lose KMS when the control plane's role may use it only through EC2 and S3. With
// spec.encryptionConfig the role keeps it (v1.36.2:pkg/model/iam/iam_builder.go:429).
func (s Spec) DirectKMSUse() (use KMSUse) {
	if s.Cluster.At("encryptionConfig").IsTrue() {
		return use
	}
	customizations := s.controlPlaneCustomizations()
	for _, name := range []string{"encryptionProviderConfig", "experimentalEncryptionProviderConfig"} {
		config := s.Cluster.At("kubeAPIServer", name)
		file, inSpec := lists.Find(customizations, func(f Field) bool { return f.At("path").Text() == config.Text() })
		if config.Text() != "" && (!inSpec || kmsProvider.MatchString(textOf(file))) {
			use.Fields = append(use.Fields, config.Path)
		}
	}
	for _, f := range customizations {
		if text := textOf(f); kmsCaller.MatchString(text) {
			use.Fields, use.Keys = lists.Union(use.Fields, []string{f.Path}), lists.Union(use.Keys, kmsKey.FindAllString(text, -1))
		}
	}
	return use
}

// controlPlaneCustomizations returns the files, hooks and parts of the user data that the control plane's nodes get.
func (s Spec) controlPlaneCustomizations() (all []Field) {
	isControlPlane := func(role Field) bool { return role.Text() == "Master" || role.Text() == "ControlPlane" }
	specs := []Field{s.Cluster}
	for _, g := range s.Groups {
		if isControlPlane(g.Spec.At("role")) {
			specs = append(specs, g.Spec)
		}
	}
	for _, spec := range specs {
		all = slices.Concat(all, spec.At("fileAssets").Items(), spec.At("hooks").Items(), spec.At("additionalUserData").Items())
	}
	return slices.DeleteFunc(all, func(f Field) bool {
		roles := f.At("roles").Items()
		return f.At("disabled").IsTrue() || len(roles) > 0 && !slices.ContainsFunc(roles, isControlPlane)
	})
}

// textOf returns all values below a customization, one to a line, or the decoded content of a file in base64.
func textOf(f Field) string {
	if f.At("isBase64").IsTrue() {
		return contentOf(f)
	}
	var lines []string
	var collect func(*yaml.Node)
	collect = func(n *yaml.Node) {
		lines = append(lines, n.Value)
		for _, child := range n.Content {
			collect(child)
		}
	}
	collect(f.node)
	return strings.Join(lines, "\n")
}
