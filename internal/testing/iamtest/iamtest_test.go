package iamtest

import "testing"

func TestAllows(t *testing.T) {
	const object = "arn:aws:s3:::state/atlas/igconfig/node/a"
	for _, tt := range []struct {
		name, policy, action, resource string
		want                           bool
	}{
		{"no statement", `[]`, "kms:GenerateRandom", "*", false},
		{"action in a list", `[{"Effect": "Allow", "Action": ["ec2:Describe*", "kms:GenerateRandom"], "Resource": "*"}]`, "kms:GenerateRandom", "*", true},
		{"action in another case", `[{"Effect": "Allow", "Action": "KMS:generate*", "Resource": "*"}]`, "kms:GenerateRandom", "*", true},
		{"prefix of an action", `[{"Effect": "Allow", "Action": "kms:Generate", "Resource": "*"}]`, "kms:GenerateRandom", "*", false},
		{"wildcard across slashes", `[{"Effect": "Allow", "Action": "s3:Get*", "Resource": "arn:aws:s3:::state/atlas/*"}]`, "s3:GetObject", object, true},
		{"resource in another case", `[{"Effect": "Allow", "Action": "s3:Get*", "Resource": "arn:aws:s3:::state/Atlas/*"}]`, "s3:GetObject", object, false},
		{"dot is no wildcard", `[{"Effect": "Allow", "Action": "s3:Get*", "Resource": "arn:aws:s3:::state/atla./*"}]`, "s3:GetObject", object, false},
		{"deny overrides", `[{"Effect": "Allow", "Action": "*", "Resource": "*"}, {"Effect": "Deny", "NotAction": "ec2:*", "Resource": "*"}]`, "s3:GetObject", object, false},
		{"excepted from a deny", `[{"Effect": "Deny", "Action": "*", "NotResource": "arn:aws:s3:::state/*"}, {"Effect": "Allow", "Action": "*", "Resource": "*"}]`, "s3:GetObject", object, true},
		{"single statement", `{"Effect": "Allow", "Action": "*", "Resource": "*"}`, "s3:GetObject", object, true},
		{"deny with a condition", `[{"Effect": "Allow", "Action": "*", "Resource": "*"}, {"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": {"Bool": {"aws:SecureTransport": false}}}]`, "s3:GetObject", object, false},
		{"allow with a condition", `[{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"Bool": {"aws:SecureTransport": "true"}}}]`, "s3:GetObject", object, false},
	} {
		got, err := Allows(map[string]string{"inline": `{"Statement": ` + tt.policy + `}`}, Call{Action: tt.action, Resource: tt.resource})
		if got != tt.want || err != nil {
			t.Errorf("%s: Allows = %t, %v, want %t", tt.name, got, err, tt.want)
		}
	}
}

func TestConditionsUseTheRequestContext(t *testing.T) {
	const key = "aws:ResourceTag/KubernetesCluster"
	policies := map[string]string{"inline": `{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"StringEquals": {"` + key + `": "atlas"}}}}`}
	for _, tt := range []struct {
		context map[string]string
		want    bool
	}{{map[string]string{key: "atlas"}, true}, {map[string]string{key: "other"}, false}, {map[string]string{}, false}} {
		if got, err := Allows(policies, Call{Action: "ec2:AttachVolume", Resource: "*", Context: tt.context}); got != tt.want || err != nil {
			t.Errorf("with %v: Allows = %t, %v, want %t", tt.context, got, err, tt.want)
		}
	}
}
