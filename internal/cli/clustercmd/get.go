package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
)

// NewGet returns the command muster get, which shows the clusters and instance groups of a state store.
func NewGet(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get clusters|instancegroups",
		Short: "Show clusters and instance groups of a state store",
		Long:  "Get shows the objects in kOps's state store. It changes nothing.\n\n" + console.ExitCodes,
	}
	cmd.AddCommand(newGetClusters(s), newGetGroups(s))
	return cmd
}

func newGetClusters(s console.Streams) *cobra.Command {
	var f statestore.Flags
	var output string
	cmd := &cobra.Command{
		Use:     "clusters [NAME]",
		Aliases: []string{"cluster"},
		Short:   "Show the clusters of a state store, or one of them",
		Example: "  muster get clusters --state s3://kops-state\n  muster get cluster atlas.k8s.local -o yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := console.CheckOutput(output, getOutputs...); err != nil {
				return err
			}
			// As in kOps, the name in the environment does not select a cluster here.
			if len(args) > 0 || cmd.Flags().Changed("name") {
				if err := f.ParseName(cmd, args); err != nil {
					return err
				}
			} else {
				f.Name = ""
			}
			return printClusters(cmd.Context(), s, f, output)
		},
	}
	f.AddTo(cmd)
	addOutputFlag(cmd, &output)
	return cmd
}

var getOutputs = []string{"table", "wide", "yaml", "json"}

func addOutputFlag(cmd *cobra.Command, output *string) {
	cmd.Flags().StringVarP(output, "output", "o", "table", "output `format`: table, wide, yaml (exactly as stored) or json")
}

func printClusters(ctx context.Context, s console.Streams, f statestore.Flags, output string) error {
	reading, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	st, err := f.Open(reading, s)
	if err != nil {
		return err
	}
	read, err := readClusters(reading, st, f.Name)
	if err != nil {
		return err
	}
	if len(read) == 0 {
		fmt.Fprintf(s.Err, "muster: no clusters in %s\n", st.URL())
		return nil
	}
	objects := lists.Map(read, func(c *store.Cluster) store.Object { return c.Spec })
	rows, bad := clusterRows(s, read)
	if output == "yaml" || output == "json" {
		return errors.Join(writeObjects(s.Out, st, objects, output, f.Name != ""), bad)
	}
	header := []string{"NAME", "CLOUD", "ZONES", "KOPS", "DNS MODE"}
	if output == "wide" {
		header = append(header, "KUBERNETES", "LOAD BALANCER", "CONTROL PLANE", "NODES", "READY FOR "+kops.FirstReleaseWithoutGossip.String(), "REPLACES", "TIME", "BLOCKER")
		outlooks, err := readinessByCluster(ctx, st, f.Name)
		if err != nil {
			return err
		}
		for i, c := range read {
			rows[i] = append(rows[i], readinessCells(outlooks[c.Name])...)
		}
	}
	s.Table(header, rows)
	return bad
}

// readinessByCluster evaluates the named cluster, or all of them, from the state store alone, so that get needs no
// cloud credentials.
func readinessByCluster(ctx context.Context, st store.Store, name string) (map[string]inventory.Row, error) {
	rows, err := inventory.Take(ctx, inventory.Config{Stores: []store.Store{st}, Select: inventory.Named(cmp.Or(name, "*"))})
	byName := make(map[string]inventory.Row, len(rows))
	for _, r := range rows {
		byName[r.Name] = r
	}
	return byName, err
}

// readinessCells returns a cluster's -o wide cells: ready for kOps 1.37, nodes to replace, time and blocker.
func readinessCells(r inventory.Row) []string {
	if r.Status == inventory.Unknown {
		r.Blocker = "none in the spec"
	}
	replaced, minutes := r.Cost.Figures()
	return []string{r.ReadyWord(), replaced, minutes, console.Cell(r.Blocker)}
}

// readClusters reads the named cluster, or all of them.
func readClusters(ctx context.Context, st store.Store, name string) ([]*store.Cluster, error) {
	if name != "" {
		c, err := store.Read(ctx, st, name)
		return []*store.Cluster{c}, err
	}
	names, err := store.Clusters(ctx, st)
	if err != nil {
		return nil, err
	}
	return store.ReadAll(ctx, st, names)
}

// clusterRows warns of clusters that use gossip, and returns a row for each cluster, including unreadable ones. bad is
// the error of the first unreadable cluster.
func clusterRows(s console.Streams, read []*store.Cluster) (rows [][]string, bad error) {
	for _, c := range read {
		parsed, err := c.Parse()
		if err != nil {
			bad = cmp.Or(bad, console.FirstError(err))
			rows = append(rows, []string{c.Name, "unknown", "", console.OrNotSet(c.KopsVersion), "unknown", "", "", "", ""})
			continue
		}
		statestore.Warn(s, c, parsed)
		rows = append(rows, clusterTableRow(c, parsed))
	}
	return rows, bad
}

func clusterTableRow(c *store.Cluster, parsed *cluster.Cluster) []string {
	var zones []string
	for _, sub := range parsed.Subnets {
		if z := sub.Zone; z != "" && !slices.Contains(zones, z) {
			zones = append(zones, z)
		}
	}
	balancer := "none"
	if lb := parsed.API.LoadBalancer; lb != nil {
		balancer = strings.TrimSpace(string(lb.Class) + " " + string(lb.Type))
	}
	return []string{
		c.Name, string(parsed.Cloud), strings.Join(zones, ","), console.OrNotSet(c.KopsVersion), dnsModeName(dnsModeOf(c, parsed)),
		parsed.KubernetesVersion, balancer, minSize(parsed, cluster.RoleControlPlane), minSize(parsed, cluster.RoleNode),
	}
}

// minSize returns how many nodes the groups of a role have at least.
func minSize(c *cluster.Cluster, role cluster.Role) string {
	n := 0
	for _, g := range c.GroupsOf(role) {
		n += g.MinSize
	}
	return strconv.Itoa(n)
}

// dnsModeOf returns the DNS mode under the kOps that last updated the cluster. If that version is unknown and matters,
// it returns both possibilities.
func dnsModeOf(c *store.Cluster, parsed *cluster.Cluster) string {
	if r, ok, err := c.Release(); ok && err == nil {
		return string(parsed.DNSMode(r))
	}
	was, is := parsed.DNSMode(kops.LastGossipOnlyRelease), parsed.DNSMode(kops.MigrationRelease)
	if was == is {
		return string(is)
	}
	return fmt.Sprintf("%s or %s", was, is)
}

// dnsModeName spells a DNS mode, or the alternatives that dnsModeOf returns, as kOps does.
func dnsModeName[T ~string](mode T) string {
	return strings.ReplaceAll(string(mode), string(cluster.None), "None")
}

func newGetGroups(s console.Streams) *cobra.Command {
	var f statestore.Flags
	var output string
	cmd := &cobra.Command{
		Use:     "instancegroups [GROUP]",
		Aliases: []string{"instancegroup", "ig"},
		Short:   "Show a cluster's instance groups, or one of them",
		Example: "  muster get ig --name atlas.k8s.local --state s3://kops-state",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return console.CommandLinef(cmd, "%s takes one instance group, not %d", cmd.CommandPath(), len(args))
			}
			if err := console.CheckOutput(output, getOutputs...); err != nil {
				return err
			}
			if err := f.ParseNameToRead(s, cmd, nil, kube.Config{}); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), statestore.Timeout)
			defer cancel()
			return printInstanceGroups(ctx, s, f, args, output)
		},
	}
	f.AddTo(cmd)
	addOutputFlag(cmd, &output)
	return cmd
}

// groupDoc has the fields of an instance group that package cluster does not read.
type groupDoc struct {
	Metadata struct {
		Name string `yaml:"name"`
	} `yaml:"metadata"`
	Spec struct {
		Role        string   `yaml:"role"`
		MachineType string   `yaml:"machineType"`
		MinSize     *int     `yaml:"minSize"`
		MaxSize     *int     `yaml:"maxSize"`
		Subnets     []string `yaml:"subnets"`
		Zones       []string `yaml:"zones"`
		Image       string   `yaml:"image"`
	} `yaml:"spec"`
}

func printInstanceGroups(ctx context.Context, s console.Streams, f statestore.Flags, args []string, output string) error {
	st, c, err := f.Read(ctx, s)
	if err != nil {
		return err
	}
	objects := c.Groups
	if len(args) == 1 {
		o, ok := c.Group(args[0])
		if !ok {
			return unknownGroupError(c, args[0])
		}
		objects = []store.Object{o}
	}
	parsed, bad := c.Parse()
	if bad == nil {
		statestore.Warn(s, c, parsed)
	}
	if output == "yaml" || output == "json" {
		return errors.Join(writeObjects(s.Out, st, objects, output, len(args) == 1), console.FirstError(bad))
	}
	header := []string{"NAME", "ROLE", "MACHINETYPE", "MIN", "MAX", "ZONES"}
	if output == "wide" {
		header = append(header, "IMAGE")
	}
	var rows [][]string
	for _, o := range objects {
		var doc groupDoc
		if err := spec.Decode(o.Data, &doc); err != nil {
			rows = append(rows, []string{o.Key[strings.LastIndex(o.Key, "/")+1:], "unknown", "", "", "", "", ""})
			bad = errors.Join(bad, console.Usagef("%s: not YAML: %w", store.Where(st, o.Key), err))
			continue
		}
		role := doc.Spec.Role
		if role == "Master" {
			role = string(cluster.RoleControlPlane)
		}
		rows = append(rows, []string{
			doc.Metadata.Name, role, doc.Spec.MachineType, formatIntOrEmpty(doc.Spec.MinSize), formatIntOrEmpty(doc.Spec.MaxSize),
			strings.Join(append(doc.Spec.Subnets, doc.Spec.Zones...), ","), doc.Spec.Image,
		})
	}
	s.Table(header, rows)
	return console.FirstError(bad)
}

func unknownGroupError(c *store.Cluster, name string) error {
	names := lists.Map(c.Groups, func(o store.Object) string { return o.Key[strings.LastIndex(o.Key, "/")+1:] })
	return console.Usagef("cluster %s has no instance group %q; it has %s", c.Name, name, console.OrNone(names))
}

func formatIntOrEmpty(n *int) string {
	if n == nil {
		return ""
	}
	return strconv.Itoa(*n)
}

// writeObjects writes objects as YAML, exactly as they are stored, or as JSON: one object, or a list of them.
func writeObjects(w io.Writer, st store.Store, objects []store.Object, format string, unwrapSingle bool) error {
	if format == "yaml" {
		texts := lists.Map(objects, func(o store.Object) string { return strings.TrimSuffix(string(o.Data), "\n") + "\n" })
		_, _ = io.WriteString(w, strings.Join(texts, "---\n"))
		return nil
	}

	docs := make([]map[string]any, len(objects))
	for i, o := range objects {
		if err := spec.Decode(o.Data, &docs[i]); err != nil {
			return console.Usagef("%s: not YAML: %w", store.Where(st, o.Key), err)
		}
	}
	if unwrapSingle && len(docs) == 1 {
		return console.WriteJSON(w, docs[0])
	}
	return console.WriteJSON(w, docs)
}
