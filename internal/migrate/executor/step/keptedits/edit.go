package keptedits

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// fieldManager writes the edits. kOps does not take its fields over, so it leaves those alone that its manifests lack. Package addondiff
// counts it as a person, so the edits are found again before the next update.
const fieldManager = "muster-kept-edit"

// maxRefusals is how often the API server may refuse a patch. It also refuses one that kOps has overtaken.
const maxRefusals = 3

// An attempt is the state of one object while a keeper runs.
type attempt struct {
	*object
	copies []addondiff.Copy

	// problem says what is left to do, and continues "because"; empty if nothing is.
	problem string
	// hasEdits means that the object has its edits, and that kOps is done with it. isOver means that it is not tried again.
	hasEdits, isOver bool
	refusals         int
}

// advance observes an object once, and patches it if kOps has undone an edit.
func (k keeper) advance(ctx context.Context, a *attempt) {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	err := k.edit(ctx, a)
	if err == nil {
		a.problem, a.hasEdits, a.isOver = "", true, true
		return
	}

	_, isOfACopy := errors.AsType[*store.Error](err)
	a.problem = humanize.Line(err.Error())
	a.isOver = retry.IsPermanent(err) || isOfACopy && !retry.IsUnanswered(err) || a.refusals >= maxRefusals
}

// edit fails unless the object has its edits, and kOps will not apply it again.
func (k keeper) edit(ctx context.Context, a *attempt) (err error) {
	if a.copies == nil {
		a.copies, err = k.record.readCopies(ctx, a.object)
		if err != nil {
			return err
		}
	}

	// This comes first: kOps records an add-on after it has applied the objects.
	isApplied, err := k.env.Addons(k.step).HasApplied(ctx, a.Addon, k.logf)
	if err != nil {
		return err
	}
	live, restoration, err := k.record.observe(ctx, a.object, a.copies)
	if err != nil {
		return err
	}

	if len(restoration.Patch) > 0 {
		if err := k.patch(ctx, a, live, restoration.Patch); err != nil {
			return err
		}
		k.logf("made your edit of " + a.Name + " again")
	}

	switch {
	case !isApplied:
		return fmt.Errorf("the control plane has not finished applying the add-on %s", a.Addon)
	case len(restoration.LeftOut) > 0:
		return retry.Permanent(errors.New("the patch has to leave out " + strings.Join(restoration.LeftOut, ", and ")))
	}
	return k.noteStalePods(ctx, a.object, live)
}

// observe returns an object as it is now, and what makes the edits again that kOps has undone. If there are any, it first stores since when.
func (r *Record) observe(ctx context.Context, o *object, copies []addondiff.Copy) (addondiff.Object, addondiff.Restoration, error) {
	live, err := liveaddons.Get(ctx, kube.Reader{Client: r.env.Kube}, copies[len(copies)-1].Object)
	if err != nil {
		return nil, addondiff.Restoration{}, err
	}

	restoration := addondiff.RestoreUndone(copies, live)
	lacksEdits := len(restoration.Patch)+len(restoration.LeftOut) > 0
	if live == nil || !lacksEdits || !o.MissingSince.IsZero() {
		return live, restoration, nil
	}

	o.MissingSince = live.LastAppliedByKops()
	if o.MissingSince.IsZero() { // somebody has cleared the managers
		o.MissingSince = time.Now().Add(-Timeout)
	}
	if err := r.write(ctx); err != nil {
		o.MissingSince = time.Time{}
		return nil, restoration, err
	}
	return live, restoration, nil
}

// NoteMissingEdits stores since when edits are missing. Call it before an update, after which the object no longer shows that. It does
// nothing about an object that it cannot read, which [MakeAgain] reports.
func (r *Record) NoteMissingEdits(ctx context.Context) {
	if r.env.Kube == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	for _, o := range r.Objects {
		if copies, err := r.readCopies(ctx, o); err == nil {
			_, _, _ = r.observe(ctx, o, copies)
		}
	}
}

// patch fails unless the object has the edits afterwards. Its error lacks the API server's message, which may quote a secret.
func (k keeper) patch(ctx context.Context, a *attempt, live addondiff.Object, patch []addondiff.Operation) error {
	path, err := liveaddons.PathOf(ctx, kube.Reader{Client: k.env.Kube}, live)
	if err != nil {
		return err
	}
	body, err := json.Marshal(patch)
	if err != nil {
		return err
	}

	request := k.env.Kube.CoreV1().RESTClient().Patch(types.JSONPatchType).AbsPath(path).Param("fieldManager", fieldManager)
	response, err := request.SetHeader("Accept", "application/json").Body(body).DoRaw(ctx)
	if refusal, isRefused := errors.AsType[*apierrors.StatusError](err); isRefused {
		code := int(refusal.ErrStatus.Code)
		if code < http.StatusInternalServerError && code != http.StatusTooManyRequests {
			a.refusals++
		}
		return fmt.Errorf("the API server refuses the patch (%d %s)", code, http.StatusText(code))
	}
	if err != nil {
		return err
	}

	var patched addondiff.Object
	if json.Unmarshal(response, &patched) != nil || len(addondiff.RestoreUndone(a.copies, patched).Patch) > 0 {
		a.refusals++
		return errors.New("the object lacks the edit after the patch, as if an admission webhook had removed it")
	}
	return nil
}
