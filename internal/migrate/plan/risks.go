package plan

import (
	"slices"
	"strings"
)

// risks returns what the operator accepts with the plan, and its proof does not cover.
func (p *Problem) risks() []string {
	all := slices.Clone(p.Caveats)
	if p.IsDirect() && !p.Upgrade {
		all = append(all, DirectWayCaveat)
	}
	if p.DespiteTerraform != "" {
		all = append(all, p.TerraformRisk())
	}
	if len(p.HostsUnknown) > 0 {
		all = append(all, HostsRisk(p.HostsUnknown))
	}
	return all
}

// TerraformRisk says what [Problem.DespiteTerraform] means for the operator.
func (p *Problem) TerraformRisk() string {
	restored := "gossip"
	if p.Upgrade {
		restored = "the previous kOps"
	}
	return "Terraform seems to manage the cluster: " + p.DespiteTerraform + "; this plan changes it with kops update, so the next " +
		"terraform apply of the old files would restore " + restored + "; to avoid that, plan with --via terraform"
}

// HostsRisk says what the groups of [Problem.HostsUnknown] mean for the operator.
func HostsRisk(groups []string) string {
	return "cloud-init is assumed not to rewrite /etc/hosts in " + strings.Join(groups, ", ") +
		"; if it does, a migrated node loses the API at a reboot; to find out, run muster plan cluster with --kubeconfig (muster explain MU506)"
}
