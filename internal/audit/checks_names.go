package audit

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// APINames is what is known of the operator's own DNS names for the API.
type APINames struct {
	// Kubeconfig is the host of the kubeconfig's server; empty if there is none.
	Kubeconfig string
	// LeadToClassic says of each name that was looked up whether it leads to the Classic Load Balancer.
	LeadToClassic map[string]cloud.Answer
}

// DescribeNamesToMove says which DNS records the operator has to point at the NLB that replaces a Classic Load Balancer; empty if none.
func DescribeNamesToMove(in Input) string {
	if in.Spec == nil || !in.Spec.HasClassicClass() || !in.NeedsMigration() {
		return ""
	}
	var names []string
	condition := ""
	for _, name := range in.Manifest.Spec.OwnAPINames(in.Names.Kubeconfig) {
		if answer := in.Names.LeadToClassic[name]; answer != cloud.No {
			if names = append(names, name); answer != cloud.Yes {
				condition = ", if they lead to the Classic Load Balancer"
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "Once the NLB exists, point the DNS records of " + strings.Join(names, ", ") + " at it" + condition + ". The last step waits for that"
}

func reportNamesToMove(in Input, r *Report) {
	if text := DescribeNamesToMove(in); text != "" {
		r.warn("DNS records", strings.ToLower(text[:1])+text[1:])
	}
}
