package console

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/muster-dev/muster/internal/disk/plaintext"
)

// maxInput bounds a file that is read whole, in bytes. What each kind of file may
// have is its parser's business; this keeps /dev/zero out of memory.
const maxInput = 64 << 20

// Stdin is how a command line names standard input.
const Stdin = "-"

// ReadFile reads a file, or standard input if the name is [Stdin], until its end or
// until ctx ends.
func (s Streams) ReadFile(ctx context.Context, name string) ([]byte, error) {
	return readOrCancel(ctx, func() ([]byte, error) {
		in := s.In
		if name != Stdin {
			f, err := os.Open(name)
			if err != nil {
				return nil, err
			}
			defer f.Close()
			in = f
		}
		data, err := io.ReadAll(io.LimitReader(in, maxInput+1))
		if err == nil && len(data) > maxInput {
			err = fmt.Errorf("%s: larger than %d MiB", InputName(name), maxInput>>20)
		}
		return data, err
	})
}

// ReadText is [Streams.ReadFile] for text, which it returns as UTF-8 however it was saved. Its error names the file.
func (s Streams) ReadText(ctx context.Context, name string) ([]byte, error) {
	data, err := s.ReadFile(ctx, name)
	if err != nil {
		return nil, err
	}
	text, err := plaintext.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", InputName(name), err)
	}
	return text, nil
}

// InputName is a file's name as messages have it.
func InputName(file string) string {
	if file == Stdin {
		return "standard input"
	}
	return file
}

// readLine reads up to and with a line feed, one byte at a time: what follows is for
// another reader.
func readLine(ctx context.Context, in io.Reader) (string, error) {
	return readOrCancel(ctx, func() (string, error) {
		var line []byte
		for b := make([]byte, 1); !bytes.HasSuffix(line, []byte("\n")); {
			n, err := in.Read(b)
			line = append(line, b[:n]...)
			if err != nil {
				return string(line), err
			}
		}
		return string(line), nil
	})
}

// readOrCancel returns the result of read, or the error of ctx if that ends first. A read of a terminal or an idle pipe
// cannot be canceled, so on an interrupt its goroutine leaks until the process exits.
func readOrCancel[T any](ctx context.Context, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := read()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
