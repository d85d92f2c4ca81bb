package drift

import (
	"fmt"
	"testing"
)

const (
	readReports  = `{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::reports/*"}`
	writeReports = `{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::reports/*"}`
	writeUploads = `{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::uploads/*"}`
	describe     = `{"Effect":"Allow","Action":["ec2:DescribeInstances","kms:GenerateRandom"],"Resource":"*"}`
)

func TestPoliciesAreComparedByWhatTheyAllow(t *testing.T) {
	const (
		allOfS3     = `{"Effect":"Allow","Action":"s3:*","Resource":"*"}`
		denyUploads = `{"Effect":"Deny","Action":"s3:PutObject","Resource":"arn:aws:s3:::uploads/*"}`
		onlyWithTLS = `{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::reports/*","Condition":{"Bool":{"aws:SecureTransport":"true"}}}`
		sends       = `{"Effect":"Allow","Action":["ec2:DescribeInstances","kms:GenerateRandom","sqs:SendMessage"],"Resource":"*"}`
	)
	for _, tt := range []struct {
		policy       string
		today, after []string
		effect       Effect
		text, edit   string
	}{
		{additionalPolicy, []string{readReports, writeUploads, writeReports}, []string{readReports, writeUploads}, Removes, "s3:PutObject on arn:aws:s3:::reports/* -> nothing", `[""s3:GetObject"",""s3:PutObject""]`},
		{additionalPolicy, []string{readReports, writeUploads}, []string{readReports, writeUploads, writeReports}, Opens, "nothing -> s3:PutObject on arn:aws:s3:::reports/*", "uploads"},
		{additionalPolicy, []string{onlyWithTLS}, []string{readReports}, Opens, "nothing -> s3:GetObject", "aws:SecureTransport"},
		{additionalPolicy, []string{allOfS3, denyUploads}, []string{allOfS3}, Opens, "Deny s3:PutObject on arn:aws:s3:::uploads/* -> nothing", "Deny"},
		{additionalPolicy, []string{allOfS3}, []string{allOfS3, denyUploads}, Removes, "-> Deny s3:PutObject", "s3:*"},
		{additionalPolicy, []string{allOfS3, writeReports}, []string{allOfS3}, Neutral, "", ""},
		{additionalPolicy, []string{readReports, writeUploads}, []string{writeUploads, readReports}, Neutral, "", ""},
		{nodesPolicy, []string{readReports, sends}, []string{readReports, describe}, Removes, "sqs:SendMessage -> nothing", `node=[{""Effect"":""Allow"",""Action"":""sqs:SendMessage"",""Resource"":""*""}]`},
	} {
		c, today := testCluster(t), document(t, tt.today...)
		c.Cloud.Roles[0].Policies[tt.policy[len("IAMRolePolicy/"):]] = today
		c.wantChange(t, diffed(t, tt.policy, documentField, today, document(t, tt.after...)), tt.effect, tt.text, tt.edit)
	}
}

func TestWhatMovesToTheSpecIsNeitherLostNorGained(t *testing.T) {
	c, today := testCluster(t, "  additionalPolicies:", "    node: '["+writeReports+"]'"), document(t, describe, readReports, writeReports)
	c.Cloud.Roles[0].Policies[nodesRole] = today
	p := together(listed(t, "create", additionalPolicy, "Managed|false"), diffed(t, nodesPolicy, documentField, today, document(t, describe, readReports)))
	if changes := c.Changes(p); len(changes) != 2 || changes[0].Effect != Neutral || changes[1].Effect != Neutral {
		t.Errorf("got %+v", changes)
	}
}

func TestAPolicyThatIsNotKnownAsAWholeIsNeverHarmless(t *testing.T) {
	const trust = `{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":%s}}`
	c := testCluster(t)
	c.wantChange(t, diffed(t, "IAMRolePolicy/addon", documentField, document(t, describe, readReports, writeReports), document(t, describe, readReports)), Unclassified, "", "")
	c.wantChange(t, diffed(t, "IAMRole/nodes", "RolePolicyDocument", fmt.Sprintf(trust, `"ec2"`), fmt.Sprintf(trust, `["ec2"]`)), Neutral, "", "")
	c.wantChange(t, diffed(t, "IAMRole/nodes", "RolePolicyDocument", fmt.Sprintf(trust, `["ec2","ssm"]`), fmt.Sprintf(trust, `"ec2"`)), Unclassified, `"ssm" -> nothing`, "")
}

func TestAnActionThatAnotherPolicyAllowsIsNotLost(t *testing.T) {
	c, today := testCluster(t), document(t, describe, readReports)
	c.Cloud.Roles[0].Policies = map[string]string{nodesRole: today, "ours": document(t, `{"Effect":"Allow","Action":"ec2:*","Resource":"*"}`)}
	if got := fmt.Sprint(c.LostActions(diffed(t, nodesPolicy, documentField, today, document(t, readReports)))); got != "map[nodes.a.k8s.local:[kms:GenerateRandom]]" {
		t.Errorf("got %s", got)
	}
}
