package liveaddons

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"path"
	"regexp"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
)

const (
	// dryRunTimeout bounds one dry run. The API server waits 10 seconds for a webhook by default.
	dryRunTimeout = 15 * time.Second
	// maxTimeLost bounds the time of the dry runs that get no answer. After that, a tester makes no more.
	maxTimeLost = 30 * time.Second
	// maxRepairs bounds the repairs that are tried for one object.
	maxRepairs = 12
)

// A Tester finds out what kOps would make of objects. It asks the API server in a dry run, and uses [addondiff.Predict] if that gives no
// answer, so it never fails. It asks once for each object and manifest, and is not safe for concurrent use.
type Tester struct {
	*client
	outcomes map[[sha256.Size]byte]addondiff.Outcome
	// unpatchable has the collections in which the user may not make a dry run, and untried the kinds of the objects for which it may not.
	unpatchable map[string]bool
	untried     []string
	timeLost    time.Duration
}

// NewTester returns a tester that has asked nothing yet.
func NewTester(api API) *Tester {
	return &Tester{client: newClient(api), outcomes: map[[sha256.Size]byte]addondiff.Outcome{}, unpatchable: map[string]bool{}}
}

// DeniedKinds returns, sorted, the kinds of the objects for whose dry run the user lacks a permission.
func (t *Tester) DeniedKinds() []string { return sorted(t.untried) }

// Outcome returns what kOps would make of an add-on's object with that of the next manifest.
func (t *Tester) Outcome(ctx context.Context, a addondiff.Addon, next addondiff.Object) addondiff.Outcome {
	data, _ := json.Marshal(next) // it was decoded from JSON
	key := sha256.Sum256(data)
	outcome, isKnown := t.outcomes[key]
	if isKnown {
		return outcome
	}

	live := a.Live[next.ID()]
	outcome = t.apply(ctx, live, next)
	if outcome.Refusal != nil && live != nil {
		outcome.Refusal.Repair = t.findRepair(ctx, a.Object(next.ID()), live, next, outcome.Refusal.Cause)
	}

	t.outcomes[key] = outcome
	return outcome
}

// TryEdit asks the API server whether a live object could be changed into another. Both results are false if it gives no answer.
func (t *Tester) TryEdit(ctx context.Context, live, edited addondiff.Object) (isRefused, isDenied bool) {
	deniedBefore := len(t.untried)
	outcome, isAnswered := t.patch(ctx, live, addondiff.PatchTo(live, edited))
	if isAnswered {
		return outcome.Refusal != nil, false
	}

	collection, _ := t.collection(ctx, live.APIVersion(), live.ID().Kind, live.ID().Namespace) // the object was read from it
	return false, t.unpatchable[collection] || len(t.untried) > deniedBefore
}

// apply returns an outcome without a repair. live is nil if the object does not exist.
func (t *Tester) apply(ctx context.Context, live, next addondiff.Object) addondiff.Outcome {
	predicted := addondiff.Predict(live, next)
	if addondiff.TakeoverError(live) != "" {
		return predicted
	}

	answer, isAnswered := t.ask(ctx, next, func(path string) kube.DryRun {
		return kube.DryRunOfApply(path, addondiff.FieldManager, next)
	})
	switch {
	case !isAnswered:
		return predicted
	case live == nil && answer.Refusal != nil && strings.Contains(answer.Refusal.Cause, "already allocated"):
		return predicted // kOps prunes the Service that has the address, and then applies the manifest again
	case !addondiff.NeedsTakeover(live):
		return answer
	}

	// The dry run has kept the fields that kOps would first take over. Without them, the object may be valid, or no longer be.
	after := predicted
	if answer.Refusal == nil {
		kept, hasChanged := addondiff.TakeOver(answer.Object, next)
		if !hasChanged {
			return answer
		}
		after = addondiff.Outcome{Object: kept}
	}

	validated, isAnswered := t.patch(ctx, next, addondiff.PatchTo(live, after.Object))
	switch {
	case !isAnswered:
		return after
	case validated.Refusal != nil:
		return validated
	}
	return addondiff.Outcome{Object: validated.Object.WithMetadataOf(after.Object)} // which has its defaults again
}

// findRepair returns the first repair that the API server accepts, and after which it accepts the next manifest; nil if there is none.
func (t *Tester) findRepair(ctx context.Context, today, live, next addondiff.Object, cause string) *addondiff.Repair {
	modelKnowsCause := addondiff.Predict(live, next).Refusal != nil
	tried := 0
	for _, repair := range addondiff.Repairs(today, live, next, cause) {
		after := addondiff.Predict(repair.Result, next)
		if after.Refusal != nil {
			continue
		}

		tried++
		if tried > maxRepairs {
			break
		}

		repaired, isAnswered := t.patch(ctx, next, repair.Patch)
		if !isAnswered && modelKnowsCause && addondiff.Predict(repair.Result, repair.Result).Refusal == nil {
			return &repair
		}
		if !isAnswered || repaired.Refusal != nil {
			continue
		}

		applied, isAnswered := t.patch(ctx, next, addondiff.PatchTo(live, after.Object))
		if isAnswered && applied.Refusal == nil {
			return &repair
		}
	}
	return nil
}

// patch is [Tester.ask] for a JSON patch.
func (t *Tester) patch(ctx context.Context, o addondiff.Object, patch []addondiff.Operation) (_ addondiff.Outcome, isAnswered bool) {
	return t.ask(ctx, o, func(path string) kube.DryRun { return kube.DryRunOfJSONPatch(path, addondiff.FieldManager, patch) })
}

// ask makes a dry run at the path of an object. It returns false if the response says nothing about what kOps would get, as when the kind
// or the namespace does not exist yet, a webhook is down or takes no dry runs, or the user lacks a permission.
func (t *Tester) ask(ctx context.Context, o addondiff.Object, dryRunAt func(path string) kube.DryRun) (_ addondiff.Outcome, isAnswered bool) {
	if t.timeLost > maxTimeLost {
		return addondiff.Outcome{}, false
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, dryRunTimeout)
	defer cancel()

	id := o.ID()
	collection, err := t.collection(ctx, o.APIVersion(), id.Kind, id.Namespace)
	var result addondiff.Object
	if collection != "" && !t.unpatchable[collection] {
		err = t.api.Try(ctx, dryRunAt(path.Join(collection, id.Name)), maxResponse, &result)
	}

	refusal := refusalOf(err)
	switch {
	case refusal != nil:
		return addondiff.Outcome{Refusal: refusal}, true
	case err == nil && result != nil:
		return addondiff.Outcome{Object: result}, true
	case kube.IsDenied(err) && lacksVerb.MatchString(err.Error()):
		t.unpatchable[collection] = true
		t.untried = append(t.untried, id.Kind)
	case kube.IsDenied(err) && lacksRules.MatchString(err.Error()):
		t.untried = append(t.untried, id.Kind)
	}

	t.timeLost += time.Since(began)
	return addondiff.Outcome{}, false
}

// The messages are those of k8s.io/apiserver v0.34.3 (pkg/admission/plugin, and pkg/endpoints/handlers/responsewriters), and of
// k8s.io/apimachinery (pkg/util/managedfields/internal/structuredmerge.go).
var (
	deniedByPolicy = regexp.MustCompile(`admission webhook ".*" denied the request|ValidatingAdmissionPolicy '.*' .*denied request`)
	lacksVerb      = regexp.MustCompile(`cannot patch resource`)
	lacksRules     = regexp.MustCompile(`cannot create resource|attempting to grant RBAC permissions`)
	breaksSchema   = regexp.MustCompile(`failed to create typed (patch|live) object`)
)

// refusalOf returns the refusal that the error of a dry run stands for; nil if it is not about the object.
func refusalOf(err error) *addondiff.Refusal {
	status, isResponse := errors.AsType[*apierrors.StatusError](err)
	switch {
	case !isResponse:
		return nil
	case deniedByPolicy.MatchString(status.Error()):
		return &addondiff.Refusal{Cause: status.Error(), ByPolicy: true}
	case apierrors.IsInvalid(err) && strings.Contains(status.Error(), " is invalid: "):
		_, cause, _ := strings.Cut(status.Error(), " is invalid: ")
		return &addondiff.Refusal{Cause: cause}
	case breaksSchema.MatchString(status.Error()):
		return &addondiff.Refusal{Cause: status.Error()}
	}
	return nil
}
