//go:build demo

package open

import "github.com/muster-dev/muster/internal/cluster"

// make demo calls no cloud, and the SDKs take minutes to compile.
var vendors map[cluster.Cloud]vendor
