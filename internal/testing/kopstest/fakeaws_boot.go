package kopstest

import (
	"sync"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
)

// parsedUserData has the boot configurations, by their user data. A migration observes each of them thousands of times.
var parsedUserData sync.Map

// parseUserData is [bootconfig.Parse]. The caller may set the fields of the result.
func parseUserData(userData string) (*cloud.BootConfig, error) {
	if boot, isParsed := parsedUserData.Load(userData); isParsed {
		return new(boot.(cloud.BootConfig)), nil
	}

	boot, err := bootconfig.Parse([]byte(userData))
	if err == nil {
		parsedUserData.Store(userData, *boot)
	}

	return boot, err
}
