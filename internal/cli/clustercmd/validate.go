package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
)

// NewValidate returns the command muster validate, which checks a cluster's spec in the state store for errors.
func NewValidate(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "validate cluster",
		Short: "Check a cluster's spec in the state store for errors",
	}
	var f statestore.Flags
	var output string
	sub := &cobra.Command{
		Use:   "cluster [NAME]",
		Short: "Check a cluster's spec for errors",
		Long: `Validate checks a cluster's spec for settings that kOps rejects, settings that
kOps accepts but that leave nodes unable to reach the API, and inconsistencies
in the state store. It exits with code 3 if it finds any.

Unlike kops validate cluster, it reads only the state store. To check that new
nodes can join, run muster audit cluster.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := console.CheckOutput(output, "json"); err != nil {
				return err
			}
			if err := f.ParseNameToRead(s, cmd, args, kube.Config{}); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), statestore.Timeout)
			defer cancel()
			return validateCluster(ctx, s, f, output)
		},
	}
	f.AddTo(sub)
	sub.Flags().StringVarP(&output, "output", "o", "", "output `format`: json")
	cmd.AddCommand(sub)
	return cmd
}

// validation is the result of validate.
type validation struct {
	Cluster     string    `json:"cluster"`
	DNSMode     string    `json:"topology"`
	KopsVersion string    `json:"kopsVersion,omitempty"`
	Findings    []finding `json:"findings"`
}

// finding is one problem of the spec.
type finding struct {
	Code string `json:"code"`
	// Refused is true if kOps refuses the spec because of it.
	Refused bool   `json:"refusedByKops"`
	Where   string `json:"where"`
	Why     string `json:"why"`
	Next    string `json:"next"`
}

func validateCluster(ctx context.Context, s console.Streams, f statestore.Flags, output string) error {
	st, c, err := f.Read(ctx, s)
	if err != nil {
		return err
	}
	parsed, err := c.Parse()
	if err != nil {
		return console.FirstError(err)
	}
	completed, err := st.Get(ctx, store.Paths(c.Name).CompletedSpec())
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	statestore.WarnGossip(s, c, parsed) // unknown fields are findings below
	found := slices.Concat(specFindings(c, parsed), unknownFindings(parsed), etcdFindings(c, parsed), completedFindings(st, c, parsed, completed))
	v := validation{Cluster: c.Name, DNSMode: dnsModeOf(c, parsed), KopsVersion: c.KopsVersion, Findings: append([]finding{}, found...)}
	if output == "json" {
		if err := console.WriteJSON(s.Out, v); err != nil {
			return err
		}
	} else {
		v.print(s)
	}
	if len(v.Findings) > 0 {
		return console.ErrFound
	}
	return nil
}

func (v *validation) print(s console.Streams) {
	fmt.Fprintf(s.Out, "%s   %s   kOps %s\n", v.Cluster, dnsModeName(v.DNSMode), console.OrNotSet(v.KopsVersion))
	for _, f := range v.Findings {
		mark := "accepted by kOps"
		if f.Refused {
			mark = "refused by kOps "
		}
		fmt.Fprintf(s.Out, "  %s  %s: %s\n%20snext: %s\n", mark, f.Where, f.Why, "", f.Next)
	}
	if len(v.Findings) == 0 {
		fmt.Fprintln(s.Out, "no problems in the spec; to check that new nodes can join, run muster audit cluster")
	}
}

// specFindings returns the problems of the spec itself.
func specFindings(c *store.Cluster, parsed *cluster.Cluster) (all []finding) {
	r, _, err := c.Release()
	if unknown, ok := errors.AsType[*cluster.SpecError](err); ok {
		all = append(all, finding{
			Code: "kops-version", Where: path.Base(store.Paths(c.Name).KopsVersion()), Why: unknown.Msg,
			Next: "inspect the cluster with the kOps that wrote it, and use a muster release that supports that kOps",
		})
	}
	r = cmp.Or(r, kops.MigrationRelease)
	for _, f := range parsed.Refusals(parsed.DNSMode(r), r) {
		all = append(all, finding{Code: string(f.Code), Refused: !f.KopsAccepts, Where: f.Path, Why: f.Why, Next: f.Next})
	}
	return all
}

// unknownFindings are fields that kOps does not have, or cannot read.
func unknownFindings(parsed *cluster.Cluster) (all []finding) {
	for _, u := range parsed.Unknown {
		next := "remove the field"
		if u.Nearest != "" {
			next = "write " + u.Nearest + " if you meant that, or remove the field"
		}
		where := u.Path
		if u.Group != "" {
			where = fmt.Sprintf("instance group %q: %s", u.Group, u.Path)
		}
		f := finding{Code: "unknown-field", Where: where, Why: "kOps has no such field and ignores it", Next: next}
		if u.Wants != "" {
			f = finding{Code: "unreadable-field", Refused: true, Where: where, Why: "kOps cannot read this value", Next: "write " + u.Wants + " there"}
		}
		all = append(all, f)
	}
	return all
}

// etcdFindings are members of etcd outside control-plane groups.
func etcdFindings(c *store.Cluster, parsed *cluster.Cluster) (all []finding) {
	var doc struct {
		Spec struct {
			EtcdClusters []struct {
				Name    string `yaml:"name"`
				Members []struct {
					Group string `yaml:"instanceGroup"`
				} `yaml:"etcdMembers"`
			} `yaml:"etcdClusters"`
		} `yaml:"spec"`
	}
	if err := spec.Decode(c.Spec.Data, &doc); err != nil {
		return []finding{{Code: "etcd", Where: "spec.etcdClusters", Why: "cannot be read: " + err.Error(), Next: "correct it to kOps's format"}}
	}
	for _, e := range doc.Spec.EtcdClusters {
		for _, m := range e.Members {
			has := slices.ContainsFunc(parsed.GroupsOf(cluster.RoleControlPlane), func(g cluster.Group) bool { return g.Name == m.Group })
			if !has {
				all = append(all, finding{
					Code: "etcd-member", Refused: true, Where: "spec.etcdClusters[" + e.Name + "]",
					Why:  fmt.Sprintf("an etcd member is in %q, which is not a control-plane instance group", m.Group),
					Next: "restore the instance group, or assign the member to a control-plane instance group",
				})
			}
		}
	}
	return all
}

// completedFindings are differences between the spec and what kOps last built.
func completedFindings(st store.Store, c *store.Cluster, parsed *cluster.Cluster, completed store.Object) []finding {
	if len(completed.Data) == 0 && completed.Version == store.Absent {
		return nil // never updated, so there is nothing to differ from
	}
	where := path.Base(completed.Key)
	built, err := store.Draft(st, c.Name, completed, c.Groups...).Parse()
	if err != nil {
		return []finding{{Code: "completed-spec", Where: where, Why: "cannot be read: " + console.FirstError(err).Error(), Next: "run kops update cluster --yes, which rewrites the file"}}
	}
	r, _, _ := c.Release()
	r = cmp.Or(r, kops.MigrationRelease)
	if is, was := parsed.DNSMode(r), built.DNSMode(r); is != was {
		return []finding{{
			Code: "pending", Where: "spec.topology",
			Why:  fmt.Sprintf("the spec has DNS mode %s, but kOps last applied %s", dnsModeName(is), dnsModeName(was)),
			Next: "before you run kops update cluster, check the effect on the nodes with muster rehearse",
		}}
	}
	return nil
}
