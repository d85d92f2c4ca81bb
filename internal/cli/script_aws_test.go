//go:build kops

package cli_test

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-dev/muster/internal/testing/mototest"
)

// TestMotoScripts runs the scripts that need an S3 server.
func TestMotoScripts(t *testing.T) {
	endpoint := mototest.Start(t)
	mototest.Bucket(t, endpoint, "kops-state")
	testscript.Run(t, testscript.Params{
		Dir: "testdata/moto",
		Setup: func(env *testscript.Env) error {
			env.Setenv("S3_ENDPOINT", endpoint)
			env.Setenv("AWS_REGION", "us-east-1")
			env.Setenv("AWS_ACCESS_KEY_ID", mototest.Credentials)
			env.Setenv("AWS_SECRET_ACCESS_KEY", mototest.Credentials)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"refuses": refuses},
	})
}
