package aws

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// AWS is eventually consistent (EC2 Developer Guide, "Eventual consistency in the Amazon EC2 API"). For a while after a change, it may
// refuse a call that builds on the change, and answer a read as it did before. So every call that changes something goes through [change],
// and is followed by [Operator.awaitShown] if a later read depends on it.

// A refusal is an error of AWS, by its code and, if the code has several meanings, a part of its message.
type refusal struct{ code, message string }

// A changeRule says what the refusals of a call mean. Any other refusal is an error.
type changeRule struct {
	// repeat are the refusals that end when AWS has caught up with an earlier change.
	repeat []refusal
	// done are the refusals that mean that nothing is left to do.
	done []refusal
}

// "The provider" below is Terraform's for AWS, and its paths are below internal/service.
var (
	// kOps repeats its calls for tags after these two (v1.35.1:upup/pkg/fi/cloudup/awsup/aws_cloud.go:1167).
	noSuchInstance      = refusal{code: "InvalidInstanceID.NotFound"}
	noSuchSecurityGroup = refusal{code: "InvalidGroup.NotFound"}
	// Calls have failed like this in the second of CreateTargetGroup (the provider's issues 16860 and 19920).
	noSuchTargetGroup = refusal{code: "TargetGroupNotFound"}
	noSuchBalancer    = refusal{code: "LoadBalancerNotFound"}
	// A group attaches or detaches only ten load balancers and target groups at a time (the provider's autoscaling/attachment.go).
	tooManyAttachments = refusal{"ValidationError", "update too many"}
	notAttached        = refusal{"ValidationError", "that are not part of the group"}
)

// changeRules has every call that creates, changes or deletes something. The SDK repeats throttling and [busyCodes] for all of them.
var changeRules = map[action]changeRule{
	// EC2. Each of these instances has just been read, so one that is not found is new: a terminated one is listed for about an hour.
	markInstance:      {repeat: []refusal{noSuchInstance}},
	terminate:         {repeat: []refusal{noSuchInstance}},
	authorizeIngress:  {repeat: []refusal{noSuchSecurityGroup}, done: []refusal{{code: "InvalidPermission.Duplicate"}}},
	revokeIngress:     {done: []refusal{noSuchSecurityGroup, {code: "InvalidPermission.NotFound"}}},
	modifyTemplate:    {repeat: []refusal{{code: "InvalidLaunchTemplateId.VersionNotFound"}}},
	deleteVersions:    {}, // which reports a missing version in its result
	createReservation: {},

	// Auto Scaling. An instance is Pending after it was attached, and Detaching before it leaves. It cannot be detached in either state.
	detachInstances: {
		repeat: []refusal{{"ValidationError", "is not in InService or Standby"}},
		done:   []refusal{{"ValidationError", "is not part of Auto Scaling group"}},
	},
	attachInstances: {},
	terminateMember: {done: []refusal{{"ValidationError", "Instance Id not found"}}},
	attachTargets:   {repeat: []refusal{tooManyAttachments, {"ValidationError", "Provided Target Groups may not be valid"}}},
	detachTargets:   {repeat: []refusal{tooManyAttachments}, done: []refusal{notAttached}},
	attachClassic:   {repeat: []refusal{tooManyAttachments}},
	detachClassic:   {repeat: []refusal{tooManyAttachments}, done: []refusal{notAttached}},
	updateGroup:     {},
	createTags:      {},
	deleteTags:      {},

	// Elastic Load Balancing. CreateTargetGroup, CreateListener and DeleteLoadBalancer are idempotent (API Reference).
	createTargetGroup: {},
	tagBalancing:      {repeat: []refusal{noSuchTargetGroup}},
	modifyTargetGroup: {repeat: []refusal{noSuchTargetGroup}},
	modifyHealthCheck: {repeat: []refusal{noSuchTargetGroup}},
	modifyBalancer:    {repeat: []refusal{noSuchBalancer}},
	createListener:    {repeat: []refusal{noSuchTargetGroup, noSuchBalancer}},
	deleteListener:    {done: []refusal{{code: "ListenerNotFound"}}},
	// A target group stays in use after its listener is deleted. The provider allows 2 minutes for that (elbv2/target_group.go).
	deleteTargetGroup: {repeat: []refusal{{code: "ResourceInUse"}}, done: []refusal{noSuchTargetGroup}},
	deleteBalancer:    {done: []refusal{noSuchBalancer}},
	// Only an instance that the service knows to be running can be registered (API Reference; the provider's elbv2/target_group_attachment.go).
	registerTargets:     {repeat: []refusal{{code: "InvalidTarget"}}},
	registerInstances:   {repeat: []refusal{{code: "InvalidInstance"}}},
	deregisterTargets:   {done: []refusal{noSuchTargetGroup, {code: "InvalidTarget"}}},
	deregisterInstances: {done: []refusal{noSuchBalancer, {code: "InvalidInstance"}}},

	// IAM.
	putRolePolicy:    {},
	deleteRolePolicy: {done: []refusal{{code: "NoSuchEntity"}}},
}

// change makes a call that creates, changes or deletes something, by its rule in [changeRules]. It repeats the call for at most the
// operator's timeout. The result is empty if nothing was left to do.
func change[In, Out, Option any](
	ctx context.Context, o *Operator, a action, resource string,
	do func(context.Context, *In, ...func(*Option)) (*Out, error), in *In,
) (*Out, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	rule := changeRules[a]
	var refused *responseError
	for attempt := 0; ; attempt++ {
		out, err := callUnrecorded(ctx, a, resource, do, in)
		switch {
		case err == nil:
			return out, nil
		case isOneOf(err, rule.done):
			return new(Out), nil
		case isOneOf(err, rule.repeat):
			refused, _ = errors.AsType[*responseError](err)
		case refused == nil || ctx.Err() == nil:
			return nil, err
		}

		if o.pause(ctx, attempt) {
			continue
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil, classifyError(a, ctx.Err(), nil)
		}

		return nil, lateError(fmt.Sprintf("%s: AWS has refused this until the deadline: %s: %s", a, refused.code, refused.message))
	}
}

// isOneOf reports whether an error is one of some refusals.
func isOneOf(err error, refusals []refusal) bool {
	response, ok := errors.AsType[*responseError](err)
	if !ok {
		return false
	}

	for _, r := range refusals {
		if response.code == r.code && strings.Contains(response.message, r.message) {
			return true
		}
	}

	return false
}

// awaitShown follows a change, and waits for at most the operator's timeout until a read shows it. A read that does not find its resource
// is repeated. One that is denied ends the wait without an error, since the change is made, and a rollback must be able to end.
func (o *Operator) awaitShown(ctx context.Context, what string, isShown func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	err := o.await(ctx, "AWS shows "+what, func(ctx context.Context) (bool, error) {
		shown, err := isShown(ctx)
		switch {
		case errors.Is(err, cloud.ErrDenied):
			return true, nil
		case errors.Is(err, cloud.ErrNotFound):
			return false, nil
		}

		return shown && err == nil, err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return lateError("AWS has accepted the change, but has not shown " + what + " within the deadline")
	}

	return err
}

// exists turns the error of a read into whether its resource exists. It returns any other error as it is.
func exists(err error) (bool, error) {
	if errors.Is(err, cloud.ErrNotFound) {
		return false, nil
	}

	return err == nil, err
}

// A lateError says that AWS has not caught up within the deadline. It is a [cloud.ErrTransient].
type lateError string

func (e lateError) Error() string { return string(e) }

func (lateError) Unwrap() error { return cloud.ErrTransient }

// await polls until done returns true or an error, or ctx ends.
func (o *Operator) await(ctx context.Context, what string, done func(context.Context) (bool, error)) error {
	for attempt := 0; ; attempt++ {
		ok, err := done(ctx)
		if ok || err != nil && ctx.Err() == nil {
			return err
		}

		if !o.pause(ctx, attempt) {
			return fmt.Errorf("wait until %s: %w", what, context.Cause(ctx))
		}
	}
}

// pauseDoublings is how often the pause between attempts doubles until it is the operator's interval. Most delays are short.
const pauseDoublings = 4

// pause waits after an attempt, of which the first has the number 0. It returns false if ctx has ended.
func (o *Operator) pause(ctx context.Context, attempt int) bool {
	select {
	case <-time.After(o.poll >> max(pauseDoublings-attempt, 0)):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
