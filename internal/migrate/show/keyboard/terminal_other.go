//go:build !(linux || darwin || freebsd || netbsd || openbsd)

package keyboard

import (
	"errors"
	"time"
)

func (terminal) passKeys() (restore func(), err error) { return nil, errors.ErrUnsupported }

func (terminal) read(time.Duration) (string, error) { return "", errors.ErrUnsupported }
