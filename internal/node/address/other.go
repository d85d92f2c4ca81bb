//go:build !linux

package address

import (
	"errors"
	"time"
)

func (binding) add(time.Duration) error { return errors.ErrUnsupported }
func (binding) remove() error           { return errors.ErrUnsupported }
func openWire(binding) (wire, error)    { return nil, errors.ErrUnsupported }
