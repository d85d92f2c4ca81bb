package iam

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/lists"
)

// JSON returns an indented policy document ending in a newline.
func JSON(p policy.Policy) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(p); err != nil {
		return nil, fmt.Errorf("write policy: %w", err)
	}
	return b.Bytes(), nil
}

// needGroup is what one statement grants: needs that are about the same resources under the same conditions.
type needGroup []Need

// groupByStatement groups needs that can share a statement. AWS limits the size of an inline policy, so an action that
// several components call is listed once.
func groupByStatement(needs []Need) (all []needGroup) {
	same := func(a, b Need) bool {
		return slices.Equal(a.Resources, b.Resources) && slices.EqualFunc(a.Conditions, b.Conditions, func(c, d policy.Condition) bool {
			return c.Operator == d.Operator && c.Key == d.Key && slices.Equal(c.Values, d.Values)
		})
	}
	for _, n := range needs {
		at := slices.IndexFunc(all, func(g needGroup) bool { return same(g[0], n) })
		if at < 0 {
			all = append(all, needGroup{n})
		} else {
			all[at] = append(all[at], n)
		}
	}
	return all
}

// actions returns the actions of all needs, sorted.
func (g needGroup) actions() []string {
	if len(g) == 1 {
		return g[0].Actions
	}
	var all []string
	for _, n := range g {
		all = append(all, n.Actions...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// PolicyOf returns the policy that grants exactly these needs.
func PolicyOf(needs []Need) policy.Policy {
	p := policy.Policy{Version: policy.Version2012}
	for _, g := range groupByStatement(needs) {
		p.Statements = append(p.Statements, policy.Statement{
			Sid: g[0].Name, Effect: policy.Allow,
			Action: policy.Selector{Patterns: g.actions()}, Resource: policy.Selector{Patterns: g[0].Resources}, Conditions: g[0].Conditions,
		})
	}
	return p
}

// Terraform returns HCL that attaches needs to a role as an inline policy. name is the name of the role, of the
// policy and, with invalid characters replaced, of the resources. Comments say who needs each permission and why.
func Terraform(name string, needs []Need) []byte {
	var b bytes.Buffer
	label := toTerraformLabel(name)
	fmt.Fprintf(&b, "data \"aws_iam_policy_document\" %q {\n", label)
	for i, g := range groupByStatement(needs) {
		if i > 0 {
			b.WriteByte('\n')
		}
		for _, n := range g {
			fmt.Fprintf(&b, "  # %s: %s\n", n.Caller, n.Why)
		}
		fmt.Fprintf(&b, "  statement {\n    sid       = %s\n", quoteHCLString(g[0].Name))
		fmt.Fprintf(&b, "    effect    = \"Allow\"\n")
		writeHCLListAttribute(&b, "actions  ", g.actions())
		writeHCLListAttribute(&b, "resources", g[0].Resources)
		for _, c := range g[0].Conditions {
			fmt.Fprintf(&b, "\n    condition {\n      test     = %s\n      variable = %s\n      values   = [%s]\n    }\n",
				quoteHCLString(c.Operator), quoteHCLString(c.Key), lists.Join(c.Values, quoteHCLString))
		}
		b.WriteString("  }\n")
	}
	fmt.Fprintf(&b, "}\n\nresource \"aws_iam_role_policy\" %q {\n", label)
	fmt.Fprintf(&b, "  name   = %s\n  role   = %s\n  policy = data.aws_iam_policy_document.%s.json\n}\n", quoteHCLString(name), quoteHCLString(name), label)
	return b.Bytes()
}

func writeHCLListAttribute(b *bytes.Buffer, name string, values []string) {
	if len(values) == 1 {
		fmt.Fprintf(b, "    %s = [%s]\n", name, lists.Join(values, quoteHCLString))
		return
	}
	fmt.Fprintf(b, "    %s = [\n", name)
	for _, v := range values {
		fmt.Fprintf(b, "      %s,\n", quoteHCLString(v))
	}
	b.WriteString("    ]\n")
}

func quoteHCLString(s string) string {
	return strings.NewReplacer("${", "$${", "%{", "%%{").Replace(strconv.Quote(s))
}

func toTerraformLabel(name string) string {
	label := strings.Map(func(r rune) rune {
		if r == '-' || r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' {
			return r
		}
		return '-'
	}, name)
	if label == "" || label[0] == '-' || '0' <= label[0] && label[0] <= '9' {
		label = "_" + label
	}
	return label
}
