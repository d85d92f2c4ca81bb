package cloudtest

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Golden is one of the clusters that kOps renders in its own tests: the manifest, and the Terraform that would make it. Each
// provider has to recognise what that makes, and not what this project assumes that kOps does.
type Golden struct {
	Spec     *cluster.Cluster
	Manifest []byte
	Version  string // of the kOps that rendered it
	terraform
}

// supportedImages replaces the images of kOps's tests on which nodeup 1.36 does not run. Those tests boot nothing; ours do.
var supportedImages = strings.NewReplacer(
	"ubuntu-focal-20.04", "ubuntu-jammy-22.04", "ubuntu-2004-focal", "ubuntu-2204-jammy", "buntu-20.04", "buntu-22.04", "ubuntu_focal", "ubuntu_jammy",
	"Canonical:UbuntuServer:18.04-LTS", "Canonical:0001-com-ubuntu-server-jammy:22_04-lts-gen2",
)

// ReadGolden reads what a release of kOps rendered, such as 1.36/gossip-hetzner, with pairs of old and new text replaced in
// its manifest.
func ReadGolden(t testing.TB, name string, edits ...string) Golden {
	t.Helper()
	kops := fixture.KopsSource(t, path.Dir(name))
	dir := kops.Golden(path.Base(name))
	manifest, err := readManifest(dir)
	if err != nil {
		t.Fatal(err)
	}
	g := Golden{Manifest: []byte(strings.NewReplacer(edits...).Replace(supportedImages.Replace(manifest))), Version: kops.Version}
	if g.Spec, err = cluster.Parse(name, g.Manifest); err != nil {
		t.Fatal(err)
	}
	if g.Spec.Cloud == cluster.AWS {
		g.Manifest = []byte(realAWS.Replace(string(g.Manifest)))
	}
	if g.Spec.Cloud == cluster.OpenStack {
		dir = fixture.KopsSource(t, "1.36").Golden("gossip-hetzner") // kOps renders no files there; the state store has these instead
	}
	text, err := os.ReadFile(filepath.Join(dir, "kubernetes.tf"))
	if err == nil {
		g.terraform, err = parseTerraform(string(text), func(name string) ([]byte, error) {
			data, err := os.ReadFile(filepath.Join(dir, name))
			if g.Spec.Cloud == cluster.AWS {
				data = []byte(realAWS.Replace(string(data)))
			}
			return data, err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// WithGroup returns the cluster with one more instance group.
func (g Golden) WithGroup(t testing.TB, name string, role cluster.Role, size int) Golden {
	t.Helper()
	g.Manifest = fmt.Appendf(slices.Clone(g.Manifest), "\n---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata:\n  name: %s\n"+
		"spec:\n  maxSize: %d\n  minSize: %[2]d\n  role: %s\n  subnets:\n  - %s\n", name, size, role, g.Spec.Subnets[0].Name)
	if g.Spec.Cloud == cluster.GCE { // kOps requires zones there; this is that of its goldens
		g.Manifest = append(g.Manifest, "  zones:\n  - us-test1-a\n"...)
	}
	var err error
	if g.Spec, err = cluster.Parse(name, g.Manifest); err != nil {
		t.Fatal(err)
	}
	return g
}

// Goldens returns the names of all whose cluster gossips or has DNS type None.
func Goldens(t testing.TB) (names []string) {
	t.Helper()
	for _, file := range fixture.GoldenFiles(t, "in-v1alpha?.yaml") {
		manifest, err := readManifest(filepath.Dir(file.Path))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(manifest, ".k8s.local\n") || strings.Contains(manifest, "type: None\n") {
			names = append(names, file.Name())
		}
	}
	return names
}

// readManifest reads a golden's input. One on Azure is in kOps's internal version; its cluster is taken as kOps stored it.
func readManifest(dir string) (string, error) {
	internal, err := os.ReadFile(filepath.Join(dir, "in-v1alpha3.yaml"))
	if err != nil {
		data, err := os.ReadFile(filepath.Join(dir, "in-v1alpha2.yaml"))
		return string(data), err
	}
	stored, err := os.ReadFile(filepath.Join(dir, "data", "azurerm_storage_blob_cluster-completed.spec_source"))
	_, groups, _ := strings.Cut(string(internal), "\n---\n")
	return string(stored) + "\n---\n" + strings.ReplaceAll(groups, "/v1alpha3", "/v1alpha2"), err
}

// stored returns the first object of the state store with a part in its key.
func (g Golden) stored(part string) string {
	for _, r := range append(g.all("aws_s3_object"), g.all("azurerm_storage_blob")...) {
		if strings.Contains(r.text("key")+r.text("name"), part) {
			return r.text("content") + r.text("source")
		}
	}
	return ""
}

// resourceOf returns the server, scale set or template of a group. Goldens have one group a role; further ones are made of that.
func (g Golden) resourceOf(group cluster.Group) resource {
	for _, r := range g.resources {
		if before, _, ok := strings.Cut(r.userData(), "\nInstanceGroupRole: "+string(group.Role)); ok {
			_, name, _ := strings.Cut(before, "\nInstanceGroupName: ")
			return r.renamed(name, group.Name)
		}
	}
	return resource{}
}

func (r resource) userData() string {
	return r.text("user_data") + r.mapping("user_data")["cloud-init"] + r.mapping("metadata")["user-data"]
}
