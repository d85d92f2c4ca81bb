package kopstest

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/iamtest"
)

// Authorize returns AWS's error if a role's policies do not allow a call.
func Authorize(roles []cloud.Role, name string, call iamtest.Call) error {
	var policies map[string]string
	if at := slices.IndexFunc(roles, func(r cloud.Role) bool { return r.Name == name }); at >= 0 {
		policies = roles[at].Policies
	}
	switch allowed, err := iamtest.Allows(policies, call); {
	case err != nil:
		return fmt.Errorf("role %s: %w", name, err)
	case !allowed:
		return fmt.Errorf("AccessDenied: %s is not authorized to perform %s on %s", name, call.Action, call.Resource)
	}
	return nil
}
