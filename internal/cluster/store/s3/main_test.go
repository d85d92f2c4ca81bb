package s3_test

import (
	"os"
	"testing"

	"github.com/muster-dev/muster/internal/testing/mototest"
)

func TestMain(m *testing.M) {
	for _, key := range []string{"AWS_REGION", "AWS_PROFILE", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_SESSION_TOKEN"} {
		_ = os.Unsetenv(key)
	}
	for key, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": mototest.Credentials, "AWS_SECRET_ACCESS_KEY": mototest.Credentials, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		_ = os.Setenv(key, value)
	}
	os.Exit(m.Run())
}
