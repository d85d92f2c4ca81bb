package typed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube"
)

// Reader reads objects of any kind through a client, and makes dry runs. It changes nothing.
type Reader struct{ Client Client }

// Get is [kube.Client.Get].
func (r Reader) Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error {
	request := r.Client.CoreV1().RESTClient().Get().AbsPath(path).SetHeader("Accept", "application/json")
	for name := range query {
		request.Param(name, query.Get(name))
	}
	body, err := request.Stream(ctx)
	if refusal, ok := errors.AsType[*apierrors.StatusError](err); ok {
		return &kube.StatusError{Code: int(refusal.ErrStatus.Code), Message: refusal.Error()}
	} else if err != nil {
		return err
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, limit)).Decode(answer); err != nil {
		return fmt.Errorf("decode the API server's response: %w", err)
	}
	return nil
}

// Try is [kube.Client.Try].
func (r Reader) Try(ctx context.Context, d kube.DryRun, limit int64, answer any) error {
	api, isREST := r.Client.CoreV1().RESTClient().(*rest.RESTClient)
	if !isREST {
		return errors.ErrUnsupported
	}

	base := api.Get().AbsPath("/").URL()
	return d.Send(ctx, cmp.Or(api.Client, http.DefaultClient), base, limit, answer)
}
