package shown

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

func modify(task, name string, fields ...preview.Field) preview.Resource {
	return preview.Resource{Action: preview.Modify, Type: task, Name: name, Fields: fields}
}

func text(name, removed, added string) preview.Field {
	return preview.Field{Name: name, Text: &preview.Text{Passages: []preview.Passage{{Old: strings.Fields(removed), New: strings.Fields(added)}}}}
}

func changes(resources ...preview.Resource) []drift.Change {
	return drift.Cluster{}.Changes(preview.Result{Resources: resources})
}

func targets(old, now string) preview.Resource {
	return modify("AutoscalingGroup", "cp", preview.Field{Name: "TargetGroups", Old: old, New: now})
}

func size(old, now string) preview.Field { return preview.Field{Name: "MaxSize", Old: old, New: now} }

func TestOnlyValuesThatNoPreviewHadAreUnseen(t *testing.T) {
	rule := preview.Resource{Action: preview.Create, Type: "SecurityGroupRule", Name: "node-to-elb"}
	var r Record
	r.Add(changes(
		rule, modify("AutoscalingGroup", "nodes", size("2", "3")),
		modify("AddonManifest", "coredns", text("Contents", "v1 hunter2", "v2 new")),
		modify("IAMRolePolicy", "nodes", text("PolicyDocument", "kms", "")), targets("[]", "[name:controller]"),
	), nil)
	for name, tt := range map[string]struct {
		resource preview.Resource
		// exact and loose say whether it is unseen with each precision.
		exact, loose bool
	}{
		"the same creation":             {rule, false, false},
		"another creation":              {preview.Resource{Action: preview.Create, Type: "SecurityGroupRule", Name: "ssh"}, true, true},
		"a deletion":                    {preview.Resource{Action: preview.Delete, Type: "IAMRole", Name: "nodes"}, true, true},
		"the same value":                {modify("AutoscalingGroup", "nodes", size("2", "3")), false, false},
		"its reverse":                   {modify("AutoscalingGroup", "nodes", size("3", "2")), false, false},
		"an edit by hand since":         {modify("AutoscalingGroup", "nodes", size("9", "3")), true, true},
		"what kOps has cleared itself":  {modify("AutoscalingGroup", "nodes", preview.Field{Name: "MaxInstanceLifetime", Old: "0", New: "86400"}), false, false},
		"a resource that exists by now": {targets("[]", "[name:controller id:arn-1]"), false, false},
		"lines that change places":      {modify("ManagedFile", "cilium", text("Contents", "a b", "b a")), true, true},
		"another resource":              {modify("AutoscalingGroup", "spot", size("2", "3")), true, true},
		"a part of a text":              {modify("AddonManifest", "coredns", text("Contents", "v1", "v2")), false, false},
		"its reverse by kOps 1.35":      {modify("ManagedFile", "coredns", text("Contents", "v2 new", "v1 hunter2")), false, false},
		"a line that only moves":        {modify("AddonManifest", "coredns", text("Contents", "v1 other", "other v2")), false, false},
		"another line":                  {modify("AddonManifest", "coredns", text("Contents", "v1", "v3")), true, false},
		"another line of a policy":      {modify("IAMRolePolicy", "nodes", text("PolicyDocument", "kms s3", "")), true, true},
		"a file that was not to change": {modify("ManagedFile", "cilium", text("Contents", "v1", "v2")), true, true},
	} {
		resources := changes(tt.resource)
		if exact, loose := len(r.Unseen(resources, Exact)) > 0, len(r.Unseen(resources, AnyBootContents)) > 0; exact != tt.exact || loose != tt.loose {
			t.Errorf("%s: unseen is %t and %t, want %t and %t", name, exact, loose, tt.exact, tt.loose)
		}
	}
	if stored, err := json.Marshal(r); err != nil || strings.Contains(string(stored), "hunter2") {
		t.Errorf("the record is %s, %v", stored, err)
	}
}

// The names are as kOps 1.35.1 and 1.36.2 print them. Only kOps 1.36 opens the ports 4005 and 4006.
func TestARollbackOnOpenStackDeletesOnlyTheRulesThatTheMigrationHasCreated(t *testing.T) {
	const (
		ofMigration = "IPv4-ingress-tcp-from-masters.a-to-masters.a-4005-4006"
		deletion    = "port=4005-4006 protocol=tcp ip= securitygroup=masters.a"
	)
	var r Record
	for _, name := range []string{ofMigration, "IPv4-ingress-tcp-from-masters.a-to-10.0.0.0/8-3988-3988", "IPv4-egress-AllProtos-from-nodes.a-to-ANY-0-0"} {
		r.Add(changes(preview.Resource{Action: preview.Create, Type: "SecurityGroupRule", Name: name}), nil)
	}
	for name, tt := range map[string]struct {
		deletion string
		rules    []string
		unseen   bool
	}{
		"a range of ports":           {deletion, []string{ofMigration}, false},
		"one port and a CIDR":        {"port=3988 protocol=tcp ip=10.0.0.0/8 securitygroup=masters.a", []string{"IPv4-ingress-tcp-from-masters.a-to-10.0.0.0/8-3988-3988"}, false},
		"all traffic":                {"protocol=tcp ip= securitygroup=nodes.a", []string{"IPv4-egress-AllProtos-from-nodes.a-to-ANY-0-0"}, false},
		"no rule to tell by":         {deletion, nil, true},
		"another protocol":           {deletion, []string{"IPv4-ingress-udp-from-masters.a-to-masters.a-4005-4006"}, true},
		"a similar rule, made since": {deletion, []string{ofMigration, "IPv4-ingress-tcp-from-masters.a-to-nodes.a-4005-4006"}, true},
		"other ports":                {"port=4005 protocol=tcp ip= securitygroup=masters.a", []string{ofMigration}, true},
		"another CIDR":               {"port=4005-4006 protocol=tcp ip=10.0.0.0/8 securitygroup=masters.a", []string{ofMigration}, true},
		"another security group":     {"port=4005-4006 protocol=tcp ip= securitygroup=nodes.a", []string{ofMigration}, true},
	} {
		resources := []preview.Resource{{Action: preview.Delete, Type: "SecurityGroupRule", Name: tt.deletion}}
		for _, rule := range tt.rules {
			resources = append(resources, modify("SecurityGroupRule", rule, preview.Field{Name: "Delete", Old: "false", New: "true"}))
		}
		unseen := r.Unseen(changes(resources...), AnyBootContents)
		if got := len(unseen) > 0; got != tt.unseen || got && unseen[0].Resource.Name != tt.deletion {
			t.Errorf("%s: the unseen changes are %v", name, unseen)
		}
	}
}
