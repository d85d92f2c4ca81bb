//go:build kops && full

package heavy

import "testing"

func TestHeavy(*testing.T) {}
