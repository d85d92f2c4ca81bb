package terraform

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// SavedPlan is what terraform show -json prints for a saved plan. It holds user-data and other secrets: never print it.
// The format is at https://developer.hashicorp.com/terraform/internals/json-format; OpenTofu's is the same.
type SavedPlan struct {
	FormatVersion string `json:"format_version"`
	Errored       bool   `json:"errored"`
	// PlannedValues is only checked for presence: the same command prints a state without it.
	PlannedValues *struct{} `json:"planned_values"`
	// ResourceChanges has every resource that the plan covers, also those that stay as they are.
	ResourceChanges []plannedChange `json:"resource_changes"`
}

type plannedChange struct {
	Address       string `json:"address"`
	ModuleAddress string `json:"module_address"`
	Mode          string `json:"mode"`
	Type          string `json:"type"`
	Name          string `json:"name"`
	Change        struct {
		Actions []string   `json:"actions"`
		Before  attributes `json:"before"`
		After   attributes `json:"after"`
	} `json:"change"`
}

// attributes are a resource's top-level attributes. Those that are unknown until the apply are absent.
type attributes map[string]any

func (a attributes) stringValue(name string) (string, bool) {
	s, ok := a[name].(string)
	return s, ok
}

// admits returns the ports and the addresses that a rule of a security group lets in; empty for any other resource, for a rule whose
// source is a security group, and for ICMP, which kOps admits for the discovery of the path's MTU.
func (c plannedChange) admits() string {
	after := c.Change.After
	protocol, _ := after.stringValue("protocol")
	var sources []string
	for _, name := range []string{"cidr_blocks", "ipv6_cidr_blocks", "prefix_list_ids"} {
		values, _ := after[name].([]any)
		sources = append(sources, lists.Map(values, func(v any) string { return fmt.Sprint(v) })...)
	}
	if c.Type != "aws_security_group_rule" || after["type"] != "ingress" || strings.HasPrefix(protocol, "icmp") || len(sources) == 0 {
		return ""
	}
	return fmt.Sprintf("%s to ports %v to %v", strings.Join(sources, ", "), after["from_port"], after["to_port"])
}

// detaches reports whether the change takes a Classic Load Balancer from an Auto Scaling group.
func (c plannedChange) detaches(name string) bool {
	before, _ := c.Change.Before["load_balancers"].([]any)
	after, known := c.Change.After["load_balancers"].([]any)
	return known && slices.Contains(before, any(name)) && !slices.Contains(after, any(name))
}

// Actions of a [ResourceChange].
const (
	Create  = "create"
	Update  = "update"
	Replace = "replace"
	Delete  = "delete"
)

// action returns what the plan does to the resource; empty if nothing. An action that this package does not know, such as
// forget, counts as a deletion.
func (c plannedChange) action() string {
	switch actions := c.Change.Actions; {
	case slices.Equal(actions, []string{"no-op"}), slices.Equal(actions, []string{"read"}):
		return ""
	case slices.Equal(actions, []string{Create}), slices.Equal(actions, []string{Update}):
		return actions[0]
	case slices.Contains(actions, Create):
		return Replace
	}
	return Delete
}

// maxSavedPlan bounds the JSON of a saved plan, in bytes.
const maxSavedPlan = 64 << 20

// ReadSavedPlan reads the output of terraform show -json.
func ReadSavedPlan(r io.Reader) (*SavedPlan, error) {
	const want = "want the output of terraform show -json SAVED-PLAN"
	data, err := io.ReadAll(io.LimitReader(r, maxSavedPlan+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxSavedPlan:
		return nil, fmt.Errorf("more than %d MiB; %s", maxSavedPlan>>20, want)
	case len(bytes.TrimSpace(data)) == 0:
		return nil, errors.New("empty; " + want)
	}
	var p SavedPlan
	if json.Unmarshal(data, &p) != nil || p.FormatVersion == "" { // the decoder's error might quote a secret
		return nil, errors.New("not a Terraform plan in JSON; " + want)
	}
	if major, _, _ := strings.Cut(p.FormatVersion, "."); major != "0" && major != "1" {
		return nil, fmt.Errorf("format_version %.10q is unknown; this muster reads 0.x and 1.x", p.FormatVersion)
	}
	if p.PlannedValues == nil && !p.Errored {
		return nil, errors.New("this is a Terraform state, not a plan; " + want)
	}
	return &p, nil
}
