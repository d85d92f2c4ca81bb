package shown

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/drift"
	"github.com/muster-dev/muster/internal/migrate/preview"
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
