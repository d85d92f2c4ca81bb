package store

import (
	"path"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

const movingState = "https://kops.sigs.k8s.io/state/#moving-state-between-s3-buckets"

// CheckFolder returns a [*Error] if spec.configBase is not the cluster's folder in its state store. kOps then keeps only the spec and the
// instance groups in that folder, and all other files in spec.configBase (v1.36.2:upup/pkg/fi/cloudup/apply_cluster.go:272).
//
// It passes a store that no node can read, since that is known to be a copy.
func (c *Cluster) CheckFolder() error {
	var document struct {
		Spec struct {
			ConfigBase string `yaml:"configBase"`
		}
	}
	_ = yaml.Unmarshal(c.Spec.Data, &document) // Parse reports a broken spec

	own, base := parseLocation(c.where+"/"+c.Name), parseLocation(document.Spec.ConfigBase)
	isCopy := own.scheme == "file" || own.scheme == "memory"
	if isCopy || document.Spec.ConfigBase == "" || base.isSame(own) {
		return nil
	}

	return &Error{
		Where: own.String(),
		What:  "kOps keeps the cluster's files in spec.configBase, " + humanize.Line(base.String()) + ", and Muster reads them only beside the spec",
		Next:  c.describeWayToOneFolder(base),
	}
}

// describeWayToOneFolder says how the spec and the files come together. Moving the spec changes nothing for the nodes, but kOps finds a spec
// only in a folder that has the cluster's name.
func (c *Cluster) describeWayToOneFolder(base location) string {
	parent, name := path.Split(base.path)
	if name != c.Name || parent == "" {
		return "copy all but config and instancegroup/ from there to here, set spec.configBase to this folder, update the cluster and replace its nodes; see " + movingState
	}

	state := location{base.scheme, strings.TrimSuffix(parent, "/")}.String()
	export := shell.Target{Name: c.Name, State: c.where}.Kops("get").Add("-o yaml")

	return "copy the spec there with the cluster's kOps, and from now on use --state " + humanize.Line(state) + " with kOps and Muster: " +
		shell.Command("%s | kops replace --state %s --force -f -", export, state).String()
}

// A location is the URL of a folder. Its path begins with the bucket, and is clean.
type location struct{ scheme, path string }

// parseLocation drops the slashes that kOps ignores (v1.36.2:util/pkg/vfs/s3fs.go, NewS3Path and Join).
func parseLocation(url string) location {
	scheme, rest, found := strings.Cut(url, "://")
	if !found {
		scheme, rest = "file", url
	}

	return location{scheme, strings.TrimPrefix(path.Clean("/"+rest), "/")}
}

func (l location) String() string {
	if l.scheme == "file" {
		return "file:///" + l.path
	}
	return l.scheme + "://" + l.path
}

// isSame reports whether a spec's location is that of a folder in an open store.
func (l location) isSame(folder location) bool {
	if l.service() != folder.service() {
		return false
	}

	// Before kOps 1.36, a URL of Azure lacks the account.
	_, withoutAccount, _ := strings.Cut(folder.path, "/")
	return l.path == folder.path || l.scheme == "azureblob" && l.path == withoutAccount
}

// service is the same for all schemes that lead to $S3_ENDPOINT.
func (l location) service() string {
	switch l.scheme {
	case "do", "hos", "linode", "scw":
		return "s3"
	}
	return l.scheme
}
