package aws

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/config"
)

// ConfiguredRegion returns the region of the environment or of the AWS profile; empty if neither has one. It makes no call.
func ConfiguredRegion(ctx context.Context) string {
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return ""
	}
	return cfg.Region
}
