package download

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

const maxRedirects = 10

// The deadlines of a transfer. Tests shorten them.
var (
	stallTimeout = time.Minute   // without a byte
	totalTimeout = 2 * time.Hour // 300 MB at 350 kbit/s
)

// transfer is the download of one file.
type transfer struct {
	from  *url.URL
	limit int64 // bytes
	// pinned allows plain HTTP, since the file is verified against a checksum that does not come over the network.
	pinned   bool
	progress func(done, total int64) // may be nil
}

// copyTo writes the file to w. Its errors have no URL.
func (t transfer) copyTo(ctx context.Context, w io.Writer) error {
	ctx, cancel := context.WithTimeoutCause(ctx, totalTimeout, fmt.Errorf("it did not finish in %s", humanize.Duration(totalTimeout)))
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	stalled := fmt.Errorf("nothing was received for %s", humanize.Duration(stallTimeout))
	stall := time.AfterFunc(stallTimeout, func() { giveUp(stalled) })
	defer stall.Stop()

	res, err := t.request(ctx)
	if err == nil {
		defer res.Body.Close()
		err = t.copyBody(w, res, func() { stall.Reset(stallTimeout) })
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// request asks for the file, through the proxy that HTTPS_PROXY or HTTP_PROXY names.
func (t transfer) request(ctx context.Context) (*http.Response, error) {
	if !t.allows(t.from) {
		return nil, errors.New("the mirror must use https, because Muster has no checksum for this version")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.from.String(), nil)
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	req.Header.Set("Accept-Encoding", "identity") // compression would hide the size
	client := http.Client{CheckRedirect: func(next *http.Request, via []*http.Request) error {
		next.Header.Del("Referer") // it has the mirror's query
		switch {
		case len(via) > maxRedirects:
			return errors.New("the server redirects in a loop")
		case !t.allows(next.URL):
			return errors.New("the server redirects to plain http, and Muster has no checksum for this version")
		}
		return nil
	}}
	res, err := client.Do(req)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	return res, err
}

// allows reports whether the file may come from a URL.
func (t transfer) allows(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname()) // of a name, it is the zero Addr
	return t.pinned || u.Scheme == "https" || ip.IsLoopback() || u.Hostname() == "localhost"
}

// copyBody writes the body of a response to w, and calls received whenever a part of it has arrived.
func (t transfer) copyBody(w io.Writer, res *http.Response, received func()) error {
	tooLarge := fmt.Errorf("the file has more than %s", humanize.Count(int(t.limit), "byte"))
	switch {
	case res.StatusCode != http.StatusOK:
		return fmt.Errorf("the server answers %d %s", res.StatusCode, http.StatusText(res.StatusCode))
	case res.ContentLength > t.limit:
		return tooLarge
	}
	buf := make([]byte, 256<<10)
	for done := int64(0); ; {
		n, readErr := res.Body.Read(buf)
		if done += int64(n); done > t.limit {
			return tooLarge
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return err
		}
		if t.progress != nil {
			t.progress(done, res.ContentLength)
		}
		received()
		switch {
		case errors.Is(readErr, io.EOF):
			return nil
		case readErr != nil:
			return fmt.Errorf("the connection ended after %s", humanize.Count(int(done), "byte"))
		}
	}
}
