//go:build linux

package aws

import (
	"encoding/json"
	"testing"
)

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
		{"allow with a condition", `[{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"Bool": {"aws:SecureTransport": "true"}}}]`, "s3:GetObject", object, false},
	} {
		var statements []statement
		if err := json.Unmarshal([]byte(tt.policy), &statements); err != nil {
			t.Fatal(err)
		}
		if got := allows(statements, tt.action, tt.resource); got != tt.want {
			t.Errorf("%s: allows = %t, want %t", tt.name, got, tt.want)
		}
	}
}
