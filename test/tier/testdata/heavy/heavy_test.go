//go:build slow

package heavy

import "testing"

func TestHeavy(*testing.T) {}
