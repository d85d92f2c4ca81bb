package aws

import (
	"context"
	"errors"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

var _ cloud.ProtectionReader = (*Provider)(nil)

// TerminationProtection reads the attribute disableApiTermination. EC2 has no call that returns it for several instances, so a large
// cluster is read as fast as EC2's throttling allows. The first error ends all calls.
func (p *Provider) TerminationProtection(ctx context.Context, ids []string) (map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()

	var mu sync.Mutex // guards protected
	protected := map[string]bool{}

	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(maxParallel)
	for _, id := range ids {
		calls.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}

			isProtected, err := p.isProtected(ctx, id)
			if err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()
			protected[id] = isProtected

			return nil
		})
	}

	err := calls.Wait()

	return protected, err
}

// isProtected is false for an instance that no longer exists.
func (p *Provider) isProtected(ctx context.Context, id string) (bool, error) {
	in := &ec2.DescribeInstanceAttributeInput{InstanceId: &id, Attribute: ec2types.InstanceAttributeNameDisableApiTermination}
	out, err := call(ctx, &recorder{}, describeInstanceAttribute, id, p.ec2.DescribeInstanceAttribute, in)
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		return false, nil
	case err != nil:
		return false, err
	}

	return out.DisableApiTermination != nil && aws.ToBool(out.DisableApiTermination.Value), nil
}
