//go:build full

package awslogin_test

import "testing"

func TestACredentialProcessHasTimeToAskForAnMFACode(t *testing.T) {
	d := newDesk(t)
	d.useProfile(`credential_process = sleep 20 && echo '{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "key"}'`)
	d.must(d.readStore())
}
