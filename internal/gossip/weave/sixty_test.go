//go:build binaries

package weave

import "testing"

func TestALeafAmongSixtyPeers(t *testing.T) { joinAsLeaf(t, 60) }
