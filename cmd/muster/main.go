// Command muster is the operator's CLI: it inspects clusters, and plans, rehearses and carries out their migration off
// gossip. ARCHITECTURE.md follows a migration from here through the code.
package main

import (
	"os"

	"github.com/muster-dev/muster/internal/cli"
)

func main() { os.Exit(cli.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }
