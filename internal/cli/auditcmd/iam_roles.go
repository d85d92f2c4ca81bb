package auditcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// roleComparison compares the permissions that a cluster's role has with those that it needs.
type roleComparison struct {
	Role  string         `json:"role"`
	Nodes []cluster.Role `json:"nodes"` // that have it
	iam.Comparison
}

// auditRoles compares the permissions of a cluster's roles with what its nodes need.
func auditRoles(ctx context.Context, s console.Streams, o termsOptions) error {
	seen, err := (&statestore.Flags{Name: o.name, State: o.state}).Observe(ctx, s, statestore.CloudTimeout)
	if err != nil {
		return err
	}
	if seen.Cloud == nil {
		return fmt.Errorf("could not read the cloud: %v", seen.CloudError)
	}
	if err := seen.Inspect(ctx, nil); err != nil { // the last update and the last run affect the DNS mode
		return err
	}
	seen.Version = cmp.Or(o.release, seen.Version)
	in := seen.Audit()
	facts, err := o.facts(&in)
	if err != nil {
		return err
	}
	all, dirty := []roleComparison{}, false
	for _, role := range in.Cloud.Roles {
		t := facts.Terms(role)
		if t.Role == "" {
			continue // of bastions
		}
		t.Partition, t.Region = cmp.Or(o.partition, t.Partition), o.region
		if o.dnsMode != "" { // whatever its nodes do now
			t.DNSMode, t.Release = facts.DNSMode, facts.Release
		}
		if err := t.Validate(); err != nil {
			return console.UsageError{Err: err}
		}
		c, err := iam.CompareRole(in.Spec.Cloud, role, t)
		if err != nil {
			return err
		}
		all, dirty = append(all, roleComparison{role.Name, role.Roles, c}), dirty || !c.IsMinimal()
	}
	if err := printRoleComparisons(s, all, in.Cloud.Gaps, o.output); err != nil {
		return err
	}
	if dirty {
		return console.ErrFound
	}
	return nil
}

// facts returns the facts that determine a cluster's permissions, with the overrides of the flags.
func (o termsOptions) facts(in *audit.Input) (f iam.Facts, err error) {
	release, err := iam.ParseRelease(in.Version)
	if err != nil {
		return f, console.Usagef("the state store has no kOps version that Muster knows; pass --kops-version: %w", err)
	}
	f = in.PermissionFacts()
	f.Release = release
	if o.dnsMode != "" {
		if f.DNSMode, err = cluster.ParseDNSMode(o.dnsMode); err != nil {
			return f, console.Usagef("--topology: %w", err)
		}
	}
	o.applyFeatureFlags(&f.Spec)
	return f, nil
}

func printRoleComparisons(s console.Streams, all []roleComparison, gaps []cloud.Gap, output string) error {
	if output == "json" {
		return console.WriteJSON(s.Out, all)
	}
	for _, r := range all {
		if err := printComparison(s, r.Role, r.Comparison); err != nil {
			return err
		}
		fmt.Fprintln(s.Out)
	}
	for _, g := range gaps {
		if g.What == "permissions" {
			fmt.Fprintln(s.Out, "not checked: "+g.String())
		}
	}
	if len(all) == 0 {
		return errors.New("could not read any of the cluster's node roles")
	}
	return nil
}
