// Package confine irreversibly drops write access that the running process does not need. A systemd unit's sandbox has
// to fit every configuration; Landlock (landlock(7)) lets the process restrict itself to what its own configuration
// needs.
//
// It restricts neither reading nor the network, and does not affect processes that were started before.
package confine

import "errors"

// ErrUnavailable says that this system cannot confine, and that nothing has changed.
var ErrUnavailable = errors.New("the kernel cannot confine this process")
