package typed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube"
)

// Reader reads objects of any kind through a client.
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
