//go:build demo

package cli

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/gossipcmd"
	"github.com/muster-dev/muster/internal/cli/labcmd"
)

// commandGroups returns what make demo runs: a rehearsal, and muster gossip, which a lab calls to publish a record.
// Other commands need the libraries of Kubernetes and of the clouds, which take minutes to compile.
func commandGroups(s console.Streams) []commandGroup {
	return []commandGroup{{"Commands of the demo (make build builds all commands)", []*cobra.Command{labcmd.NewRehearse(s), gossipcmd.NewGossip(s)}}}
}

// overview is empty, because the demo lacks the commands that it names.
const overview = ""

func isClusterInputError(error) bool { return false }
