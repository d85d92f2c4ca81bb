package specchange

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// The schema of terraform-provider-kops is generated from kOps's internal API types, so names are in snake case and the topology
// is part of networking (terraform-kops/terraform-provider-kops v1.28.4 to v1.36.2: pkg/schemas/kops/Resource_TopologySpec.generated.go).
var providerPaths = map[string][]string{
	dnsType:           {"networking", "topology", "dns"},
	loadBalancerType:  {"api", "load_balancer", "type"},
	loadBalancerClass: {"api", "load_balancer", "class"},
	accessLog:         {"api", "load_balancer", "access_log"},

	additionalSANs:        {"api", "additional_sans"},
	externalLoadBalancers: {"external_load_balancers"},
	sysctlParameters:      {"sysctl_parameters"},
}

// updaterNotice is there because kops_cluster_updater applies the spec with the kOps that the provider embeds, and replaces the control
// plane first. A new revision or provider version triggers it (v1.36.2: pkg/api/resources/ClusterUpdater.go).
const updaterNotice = `# Merge these blocks into your resources of terraform-provider-kops.
# Do not apply them during a migration or a rollback: kops_cluster_updater would
# update the cluster and replace its nodes, the control plane first.
`

// HCL returns the changes as parts of resources of terraform-provider-kops.
func (c Changes) HCL() string {
	if c.IsEmpty() {
		return ""
	}
	var b strings.Builder
	b.WriteString(updaterNotice)
	for _, o := range c.merged() {
		b.WriteString("\n")
		o.writeHCL(&b, c.Cluster)
	}
	return b.String() + c.pendingComments()
}

func (o mergedObject) writeHCL(b *strings.Builder, clusterName string) {
	resource, names := "kops_instance_group", o.groups
	if o.groups == nil {
		resource, names = "kops_cluster", []string{clusterName}
	}
	for _, name := range names {
		fmt.Fprintf(b, "# %s with name = %q\n", resource, name)
	}
	fmt.Fprintf(b, "resource %q \"NAME\" {\n", resource)
	for _, e := range o.Remove {
		fmt.Fprintf(b, "  # Remove the %s block with name = %q.\n", snakeCase(e.List), e.Name)
	}
	for _, it := range o.Delete {
		fmt.Fprintf(b, "  # Remove %s from %s, if it is there.\n", it, strings.Join(providerPaths[it.List], "."))
	}
	body := map[string]any{}
	set := func(path string, value any) {
		keys := providerPaths[path]
		ensureNestedMap(body, keys[:len(keys)-1]...)[keys[len(keys)-1]] = value
	}
	for _, f := range o.Set {
		switch known := providerPaths[f.Path] != nil; {
		case !known && f.Value == nil:
			fmt.Fprintf(b, "  # In terms of the manifest: Remove %s.\n", f.Path)
		case !known:
			fmt.Fprintf(b, "  # In terms of the manifest: %s\n", f.instruction())
		case f.Value == nil:
			fmt.Fprintf(b, "  # Remove the block %s.\n", strings.Join(providerPaths[f.Path], "."))
		default:
			set(f.Path, f.Value)
		}
	}
	for _, it := range o.Append {
		if _, isBlock := it.Value.(map[string]any); isBlock {
			set(it.List, it.Value)
		} else {
			fmt.Fprintf(b, "  # Keep the values that %s already has.\n", strings.Join(providerPaths[it.List], "."))
			set(it.List, []any{it.Value})
		}
	}
	writeBody(b, "  ", body)
	for _, e := range o.Add {
		writeBody(b, "  ", map[string]any{e.List: e.Fields})
	}
	b.WriteString("}\n")
}

// writeBody writes maps as blocks and other values as arguments, the name first and long text last.
func writeBody(b *strings.Builder, indent string, body map[string]any) {
	rank := map[string]int{"name": -1, "content": 1, "manifest": 1}
	keys := slices.SortedFunc(maps.Keys(body), func(x, y string) int { return cmp.Or(rank[x]-rank[y], cmp.Compare(x, y)) })
	width := 0
	for _, key := range keys {
		width = max(width, len(snakeCase(key)))
	}
	for _, key := range keys {
		block, ok := body[key].(map[string]any)
		if !ok {
			fmt.Fprintf(b, "%s%-*s = %s\n", indent, width, snakeCase(key), hclExpression(body[key], indent))
			continue
		}
		fmt.Fprintf(b, "%s%s {\n", indent, snakeCase(key))
		writeBody(b, indent+"  ", block)
		fmt.Fprintf(b, "%s}\n", indent)
	}
}

// templateEscapes keep Terraform from interpolating a shell's ${...}.
var templateEscapes = strings.NewReplacer("${", "$${", "%{", "%%{")

// hclExpression returns a value of an argument that is written at an indentation.
func hclExpression(value any, indent string) string {
	switch v := value.(type) {
	case string:
		return stringExpression(templateEscapes.Replace(v), indent)
	case []any:
		return "[" + lists.Join(v, func(item any) string { return hclExpression(item, indent) }) + "]"
	}
	return fmt.Sprint(value)
}

// stringExpression returns a heredoc if one yields exactly the text: any other byte in the user data would have kOps replace the nodes.
func stringExpression(text, indent string) string {
	if !strings.HasSuffix(text, "\n") || strings.TrimSpace(text[:1]) == "" || strings.Contains(text, "EOT") {
		return strconv.Quote(text)
	}
	heredoc := "<<-EOT\n"
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) != "" { // Terraform does not unindent blank lines
			heredoc += indent + "  "
		}
		heredoc += line
	}
	return heredoc + indent + "EOT"
}

var upperCase = regexp.MustCompile(`[A-Z]`)

func snakeCase(name string) string { return strings.ToLower(upperCase.ReplaceAllString(name, "_$0")) }
