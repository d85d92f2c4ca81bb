//go:build slow

package mixed

import "testing"

func TestSlow(*testing.T) {}
