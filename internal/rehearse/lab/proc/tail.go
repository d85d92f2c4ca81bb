package proc

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// tailBytes bounds how much of the end of a log Tail reads.
const tailBytes = 64 << 10

// Tail returns the last n lines of the process's log, without the final line break, for error messages. It is "" if
// there is no log or it is empty, and an explanation in brackets if the log cannot be read.
func (p *Process) Tail(n int) string {
	if p.spec.LogFile == "" {
		return ""
	}
	end, err := readEnd(p.spec.LogFile, tailBytes)
	if err != nil {
		return fmt.Sprintf("(no log: %v)", err)
	}
	lines := strings.Split(strings.TrimRight(string(end), "\r\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// readEnd returns the last max bytes of a file.
func readEnd(path string, max int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, info.Size()-min(max, info.Size()), max))
}
