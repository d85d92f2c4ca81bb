package terraform

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// maxFile bounds the size of a file, in bytes: kubernetes.tf of a large cluster has
// some hundred thousand.
const maxFile = 16 << 20

// Dir is a directory that kOps generated.
type Dir struct {
	Path      string
	resources []*resource       // in the order of kubernetes.tf
	files     map[string][]byte // by name, such as data/aws_launch_template_..._user_data
}

// Open reads kubernetes.tf and the files below data/ that it refers to. Others are leftovers of earlier runs and ignored.
func Open(path string) (*Dir, error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, fmt.Errorf("no generated Terraform: %w", err)
	}
	defer root.Close()
	config, err := readFile(root, "kubernetes.tf")
	if err != nil {
		return nil, fmt.Errorf("no generated Terraform: %w; want what %s writes", err, shell.Command("kops update cluster --target=terraform --out=%s", path))
	}
	files, err := fs.ReadDir(root.FS(), "data")
	if err != nil {
		return nil, fmt.Errorf("read the generated user data and node configurations: %w", err)
	}
	referred := map[string]bool{}
	for _, m := range dataFile.FindAllSubmatch(config, -1) {
		referred[string(m[1])] = true
	}
	d := &Dir{Path: path, resources: parseResources(string(config)), files: map[string][]byte{}}
	for _, f := range files {
		name := "data/" + f.Name()
		if !referred[name] {
			continue
		}
		if d.files[name], err = readFile(root, name); err != nil {
			return nil, fmt.Errorf("read the generated user data and node configurations: %w", err)
		}
	}
	return d, nil
}

func (d *Dir) sortedUserDataFileNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.files)), func(name string) bool { return !isScript(name) })
}

// FilePath returns the path of a file of the directory.
func (d *Dir) FilePath(name string) string { return filepath.Join(d.Path, name) }

// isScript recognizes user-data by the name of the Terraform argument, with which kOps
// ends the file's name; and the script of a group that Karpenter manages, which is an
// object in the state store.
func isScript(name string) bool {
	return strings.Contains(name, "_nodeupscript-") ||
		slices.ContainsFunc([]string{"user_data", "user-data", "startup-script", "custom_data", "cloud-init"}, func(end string) bool { return strings.HasSuffix(name, end) })
}

// Objects of the state store, by kOps's names for their resources.
const (
	completedSpec = "cluster-completed.spec"
	kopsVersion   = "kops-version.txt"
)

func nodeupConfigResourceName(group string) string { return "nodeupconfig-" + group }

// objectFile returns the file of an object in the state store.
func (d *Dir) objectFile(resource string) (name string, err error) {
	for _, o := range kops.ObjectResources() {
		if name = "data/" + o.Type + "_" + resource + "_" + o.FileSuffix; d.files[name] != nil {
			return name, nil
		}
	}
	return "", fmt.Errorf("%s has no %s: kOps did not generate the state store's files; generate it again without KOPS_FEATURE_FLAGS=-TerraformManagedFiles", d.FilePath("data"), resource)
}

func readFile(root *os.Root, name string) ([]byte, error) {
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(data) > maxFile {
		err = fmt.Errorf("%s has more than %d bytes", name, maxFile)
	}
	return data, err
}
