package auditcmd

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"unicode/utf16"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// PowerShell's ">" writes UTF-16 with a byte-order mark, and editors on Windows put one before UTF-8.
func TestAPolicyIsReadHoweverItWasSaved(t *testing.T) {
	const text = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "ec2:DescribeInstances", "Resource": "*"}]}`
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, data := range map[string][]byte{"utf-8": []byte(text), "marked": append([]byte{0xef, 0xbb, 0xbf}, text...), "utf-16": wide} {
		file := filepath.Join(t.TempDir(), "policy.json")
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		policies, err := readPolicy(t.Context(), console.Streams{}, file)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if d := policy.Evaluate(policies, policy.Request{Action: "ec2:DescribeInstances", Resource: "*"}); d != policy.Allowed {
			t.Errorf("%s: what it allows is %s", name, d)
		}
	}
}

func TestTheOperatorMayWriteWhatAMigrationWrites(t *testing.T) {
	p := operatorOptions{name: "a.k8s.local", state: "s3://state", partition: "aws", changes: true}.policy()
	own, other := store.Paths("a.k8s.local"), store.Paths("b.k8s.local")
	for key, want := range map[string]bool{
		own.Config(): true, own.Group("nodes"): true, own.Muster("lock"): true, store.Fleets + "/de4b.json": true,
		other.Config(): false, other.Muster("lock"): false, "a.k8s.local/backups/etcd/main/x": false,
	} {
		d := policy.Evaluate([]policy.Policy{p}, policy.Request{Action: "s3:PutObject", Resource: "arn:aws:s3:::state/" + key})
		if (d == policy.Allowed) != want {
			t.Errorf("writing %s is %s", key, d)
		}
	}
}

func TestOnlyWhoMayReadTheClustersKeysMayReadASavedObject(t *testing.T) {
	saved := "arn:aws:s3:::state/" + runstate.SavedKey("a.k8s.local", "0123456789ab", "c0ffee")
	for _, changes := range []bool{false, true} {
		p := operatorOptions{name: "a.k8s.local", state: "s3://state", partition: "aws", changes: changes}.policy()

		for _, action := range []string{"s3:GetObject", "s3:PutObject"} {
			d := policy.Evaluate([]policy.Policy{p}, policy.Request{Action: action, Resource: saved})
			if (d == policy.Allowed) != changes {
				t.Errorf("with --changes=%t, %s is %s", changes, action, d)
			}
		}
	}
}

func TestTheOperatorMayAddTheTemporaryPolicyToEveryRoleOfItsNodes(t *testing.T) {
	p := operatorOptions{name: "a.k8s.local", partition: "aws", changes: true}.policy()
	for role, want := range map[string]bool{"nodes.a": true, "masters.a": true, "apiservers.a": true, "bastions.a": false, "masters.b": false} {
		d := policy.Evaluate([]policy.Policy{p}, policy.Request{Action: "iam:PutRolePolicy", Resource: "arn:aws:iam::1:role/" + role + ".k8s.local"})
		if (d == policy.Allowed) != want {
			t.Errorf("%s: %s", role, d)
		}
	}
}

func TestTheOperatorMayTagAndReserveForItsClusterAlone(t *testing.T) {
	p := operatorOptions{name: "a.k8s.local", partition: "aws", changes: true, addresses: true}.policy()
	tag := func(has, gets, when string) policy.Request {
		return policy.Request{Action: addTags, Resource: "arn:aws:elasticloadbalancing:us-east-1:1:targetgroup/x/1", Context: map[string][]string{
			"aws:ResourceTag/KubernetesCluster": {has}, "aws:RequestTag/KubernetesCluster": {gets}, "elasticloadbalancing:CreateAction": {when},
		}}
	}
	for name, c := range map[string]struct {
		policy.Request
		want bool
	}{
		"a new target group":            {tag("", "a.k8s.local", "CreateTargetGroup"), true},
		"one that kOps is to adopt":     {tag("a.k8s.local", "", ""), true},
		"another's, to make it its own": {tag("b.k8s.local", "a.k8s.local", ""), false},
		"an address":                    {policy.Request{Action: "ec2:CreateSubnetCidrReservation", Resource: "*"}, true},
		"the holders' role":             {policy.Request{Action: "iam:PutRolePolicy", Resource: "arn:aws:iam::1:role/masters.a.k8s.local"}, true},
		"another's role":                {policy.Request{Action: "iam:PutRolePolicy", Resource: "arn:aws:iam::1:role/masters.b.k8s.local"}, false},
	} {
		if d := policy.Evaluate([]policy.Policy{p}, c.Request); (d == policy.Allowed) != c.want {
			t.Errorf("%s: %s", name, d)
		}
	}
}
