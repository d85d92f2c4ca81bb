//go:build kops

package mixed

import "testing"

func TestSlow(*testing.T) {}
