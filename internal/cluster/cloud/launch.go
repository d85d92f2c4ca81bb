package cloud

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/humanize"
)

// LaunchChecker is a [Provider] that can tell whether the cloud would create a machine. kOps deletes a machine before it creates the
// successor, everywhere but on AWS.
type LaunchChecker interface {
	// CheckLaunch fails only if a retry may succeed. What the credentials do not allow is in [LaunchCheck.Unread].
	CheckLaunch(ctx context.Context, l Launch) (LaunchCheck, error)
}

// Launch is a machine that takes the place of one of a group's.
type Launch struct {
	Group Group
	// MachineType and Image are as the spec names them.
	MachineType, Image string
}

// LaunchCheck is a cloud's answer about a [Launch].
type LaunchCheck struct {
	// Problems each prevent it.
	Problems []string
	// Unread names the parts that the cloud has refused to tell, and why.
	Unread []string
	// NotChecked names the parts that no credentials would show, and why.
	NotChecked []string
}

// The parts of a [LaunchCheck].
const (
	LaunchMachineType = "machine type"
	LaunchImage       = "image"
	LaunchQuota       = "quota"
)

// Add records the answer about one part: what is wrong with it, if anything, or why the cloud could not be asked. It returns an error
// that a retry may resolve.
func (c *LaunchCheck) Add(part, problem string, err error) error {
	switch {
	case errors.Is(err, ErrTransient):
		return err
	case err != nil:
		c.Unread = append(c.Unread, fmt.Sprintf("%s: %s", part, humanize.Line(err.Error())))
	case problem != "":
		c.Problems = append(c.Problems, part+" "+humanize.Line(problem))
	}
	return nil
}
