//go:build !unix

package daemon

import "io"

func terminalWidth(io.Writer) int { return 0 }
