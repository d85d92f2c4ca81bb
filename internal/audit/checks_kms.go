package audit

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

const keyAccessLost = "MU718"

// pluginActions are those that a KMS plugin of the API server calls.
var pluginActions = []string{"kms:Decrypt", "kms:Encrypt"}

// checkKMSUsers finds what calls KMS with the control plane's role. kOps 1.36 allows that only through EC2 and S3, unless
// spec.encryptionConfig is true (v1.36.2:pkg/model/iam/iam_builder.go:429 and 1258).
func checkKMSUsers(in Input, r *Report) {
	current, _ := in.release()
	hasKopsRole := slices.ContainsFunc(in.Spec.GroupsOf(cluster.RoleControlPlane), func(g cluster.Group) bool { return g.Profile == "" })
	if in.Spec.Cloud != cluster.AWS || !in.NeedsMigration() || !current.Has(kops.UnconditionalKMSUse) || !hasKopsRole {
		return
	}
	use := in.Manifest.Spec.DirectKMSUse()
	if len(use.Fields) == 0 {
		return
	}
	policies, denied := in.lastingControlPlanePolicies()
	switch {
	case allowsKeys(policies, use.Keys):
		return
	case len(denied) > 0:
		r.addDenied("whether the control plane keeps its access to KMS (%s): %s", keyAccessLost, describeDeniedPolicy(denied[0]))
		return
	}
	f := r.addFinding(keyAccessLost, in.Spec.Name, "a KMS plugin or another program on the control plane may need %s (see %s), which kOps %s allows its role only through EC2 and S3",
		strings.Join(pluginActions, " and "), strings.Join(use.Fields, ", "), in.migrationRelease())
	f.Next = fmt.Sprintf("allow them in spec.additionalPolicies, with %s: %s", in.describeLastKopsVersion(), shell.Chain(in.allowKeys(use.Keys), in.update()))
}

// additionalControlPlanePolicy returns the statements of spec.additionalPolicies for the control plane, as JSON. kOps reads both keys
// (v1.36.2:pkg/apis/kops/v1alpha2/conversion.go:81).
func (in Input) additionalControlPlanePolicy() (statements []json.RawMessage) {
	for _, key := range []string{"master", "control-plane"} {
		if json.Unmarshal([]byte(in.Manifest.Spec.Cluster.At("additionalPolicies", key).Text()), &statements) == nil {
			return statements
		}
	}
	return nil
}

// lastingControlPlanePolicies returns the policies that the control plane's role has after an update, besides kOps's own. It leaves
// out those that cannot be read. denied are those of them that Muster is not allowed to read.
func (in Input) lastingControlPlanePolicies() (all []policy.Policy, denied []cloud.AttachedPolicy) {
	document, _ := json.Marshal(map[string]any{"Version": policy.Version2012, "Statement": in.additionalControlPlanePolicy()})
	if p, err := policy.Parse("spec.additionalPolicies", document); err == nil {
		all = append(all, p)
	}
	if in.Cloud == nil {
		return all, nil
	}
	role, _ := lists.Find(in.Cloud.Roles, func(r cloud.Role) bool {
		return slices.Contains(r.Roles, cluster.RoleControlPlane) && r.Policies[r.Name] != ""
	})
	others := cloud.Role{Name: role.Name, Policies: map[string]string{}, Attached: role.Attached}
	for name, text := range role.Policies {
		if !slices.Contains([]string{role.Name, "additional." + role.Name, cluster.TemporaryPolicyName(in.Spec.Name)}, name) {
			others.Policies[name] = text
		}
	}
	external := in.Manifest.Spec.Cluster.At("externalPolicies") // an update detaches all others
	for _, arn := range slices.Concat(external.At("master").Items(), external.At("control-plane").Items()) {
		others.Managed = append(others.Managed, path.Base(arn.Text()))
	}
	inline, _ := iam.PoliciesOf(others)
	attached, _ := iam.AttachedPoliciesOf(others)
	denied = slices.DeleteFunc(slices.Clone(role.Attached), func(p cloud.AttachedPolicy) bool { return !p.Denied || !slices.Contains(others.Managed, p.Name) })
	return slices.Concat(all, inline, attached), denied
}

// allowsKeys reports whether policies let a plugin use all keys. If the keys are unknown, any that a policy names will do.
func allowsKeys(policies []policy.Policy, keys []string) bool {
	isDenied := func(key string) bool {
		return slices.ContainsFunc(pluginActions, func(action string) bool {
			return policy.Evaluate(policies, policy.Request{Action: action, Resource: key}) != policy.Allowed
		})
	}
	if len(keys) > 0 {
		return !slices.ContainsFunc(keys, isDenied)
	}
	for _, p := range policies {
		for _, s := range p.Statements {
			if slices.ContainsFunc(s.Resource.Patterns, func(key string) bool { return kmsResource.MatchString(key) && !isDenied(key) }) {
				return true
			}
		}
	}
	return false
}

var kmsResource = regexp.MustCompile(`^(\*$|arn:[^:]*:kms:)`)

// allowKeys returns the command that adds a statement for some keys, or for all, to the control plane's additional policy.
func (in Input) allowKeys(keys []string) shell.Line {
	if len(keys) == 0 {
		keys = []string{"*"}
	}
	added, _ := json.Marshal(struct {
		Effect           policy.Effect
		Action, Resource []string
	}{policy.Allow, pluginActions, keys})
	statements, _ := json.Marshal(append(in.additionalControlPlanePolicy(), added))
	// kOps reads the value of --set as a line of CSV (v1.36.2:cmd/kops/flags_stringslice_lazyquotes.go:71).
	return in.editCluster("--set", `"spec.additionalPolicies=control-plane=`+strings.ReplaceAll(string(statements), `"`, `""`)+`"`)
}
