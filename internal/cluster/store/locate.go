package store

import (
	"context"
	"fmt"
	"strings"
)

// Locate returns the store that has the folder with a URL, and the folder's key in that store. It returns [ErrUnsupported] if the folder is
// neither in st, nor in another bucket that st can open.
func Locate(ctx context.Context, st Store, url string) (_ Store, prefix string, _ error) {
	if prefix, isInside := strings.CutPrefix(url, Where(st, "")); isInside {
		return st, prefix, nil
	}

	opener, canOpen := st.(BucketOpener)
	if !canOpen {
		return nil, "", fmt.Errorf("open %s: %w", url, ErrUnsupported)
	}

	other, err := opener.OpenBucket(ctx, url)
	return other, "", err
}
