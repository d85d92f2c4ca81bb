package clustercmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/node/enrol"
)

// addControlPlaneNodes gives further control-plane nodes an identity, from the directory that has the
// CA's key: the one that init made, or a control-plane node's own.
func addControlPlaneNodes(s console.Streams, o initOptions) error {
	out, err := filepath.Abs(o.out)
	if err != nil {
		return err
	}
	from, err := findControlPlaneDir(out)
	if err != nil {
		return err
	}
	c, err := readClusterFile(from)
	if err != nil {
		return err
	}
	if o.name != "" && o.name != c.Cluster {
		return console.Usagef("--name %s: the CA in %s belongs to %s", o.name, out, c.Cluster)
	}
	added, err := parseNodes("--add", o.add)
	if err != nil {
		return err
	}
	for _, n := range added {
		if _, err := os.Lstat(filepath.Join(out, "nodes", n.Node)); err == nil {
			return console.Usagef("%s already exists; to issue a new certificate for %s, remove it first", filepath.Join(out, "nodes", n.Node), n.Node)
		}
		taken := func(r controlPlaneRow) bool { return r.Addr == n.Addr && r.Node != n.Node }
		if i := slices.IndexFunc(c.ControlPlane, taken); i >= 0 {
			return console.Usagef("--add %s=%s: that address belongs to %s", n.Node, n.Addr, c.ControlPlane[i].Node)
		}
	}
	ca, err := enrol.LoadCA(filepath.Join(out, "ca.crt"), filepath.Join(out, "ca.key"), c.Cluster)
	if err != nil {
		return err
	}
	keyring, err := os.ReadFile(filepath.Join(from, "overlay.keys"))
	if err != nil {
		return err
	}
	revoked, err := revocationsIn(append(controlPlaneDirs(out), out))
	if err != nil {
		return err
	}
	for _, n := range added {
		c.ControlPlane = append(slices.DeleteFunc(c.ControlPlane, func(r controlPlaneRow) bool { return r.Node == n.Node }), n)
	}
	for _, n := range added {
		dir := filepath.Join(out, "nodes", n.Node)
		if err := ca.AddControlPlane(dir, enrol.ControlPlaneNode{Name: n.Node, Addr: n.Addr}, time.Now()); err != nil {
			return err
		}
		if err := c.writeNode(out, n, keyring); err != nil {
			return err
		}
		if len(revoked) > 0 {
			if err := enrollmentLedgerIn(dir).Merge(revoked); err != nil {
				return err
			}
		}
		fmt.Fprintf(s.Out, "%s: wrote the configuration of %s to %s; copy it to the node as /etc/muster\n", c.Cluster, n.Node, dir)
	}
	// Update every cluster.yaml, so that the configurations of new workers include the node.
	for _, dir := range append(controlPlaneDirs(out), out) {
		path := filepath.Join(dir, "cluster.yaml")
		if _, err := os.Stat(path); err == nil {
			if err := writeYAML(path, clusterHeader, c); err != nil {
				return err
			}
		}
	}
	_, err = fmt.Fprintf(s.Out, "next: copy %s to the other control-plane nodes, so that new workers' configurations include the new node\n", filepath.Join(out, "nodes", added[0].Node, "cluster.yaml"))
	return err
}

// revocationsIn returns the worker revocations in control-plane nodes' directories. A node that starts with them does
// not have to reach another before it refuses those workers.
func revocationsIn(dirs []string) (all []enrol.Revocation, err error) {
	for _, dir := range dirs {
		refusals, err := enrollmentLedgerIn(dir).Revocations()
		if err != nil && !errors.Is(err, syscall.ENOTDIR) {
			return nil, console.Usagef("read revocations: %w", err)
		}
		all = append(all, refusals...)
	}
	return all, nil
}

// findControlPlaneDir returns a control-plane node's directory in or at out.
func findControlPlaneDir(out string) (string, error) {
	if _, err := os.Stat(filepath.Join(out, "ca.key")); err != nil {
		return "", console.Usagef("no ca.key in %s; set --out to the directory that muster init created, or to /etc/muster on a control-plane node", out)
	}
	for _, dir := range append([]string{out}, controlPlaneDirs(out)...) {
		if _, err := os.Stat(filepath.Join(dir, "cluster.yaml")); err == nil {
			return dir, nil
		}
	}
	return "", console.Usagef("no cluster.yaml in %s or its nodes/ subdirectories; muster init writes one for each node", out)
}

// controlPlaneDirs returns the directories that init made below out, by name.
func controlPlaneDirs(out string) []string {
	dirs, _ := filepath.Glob(filepath.Join(out, "nodes", "*")) // the pattern is well formed, unless out has a bracket
	slices.Sort(dirs)
	return dirs
}
