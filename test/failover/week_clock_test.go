//go:build binaries && full

package failover

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
)

// Linux has one wall clock for all namespaces, and Go programs read it without a library that could be replaced. But
// time.Now adds a constant to the seconds that it reads. Changing one byte of that in a daemon that the test has started
// steps the daemon's wall clock and leaves its monotonic one alone, as setting the time would.

// epoch is that constant: the seconds from 1885 to 1970. Its lowest byte is 128.
const epoch = 2682288000

// epochs has the address of the constant, by program.
var epochs sync.Map

// setClock makes the wall clock of a process wrong by some seconds.
func setClock(pid int, seconds int8) error {
	binaryPath, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return err
	}
	at, known := epochs.Load(binaryPath)
	if !known {
		if at, err = findEpoch(binaryPath); err != nil {
			return fmt.Errorf("%s: %w", binaryPath, err)
		}
		epochs.Store(binaryPath, at)
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer memory.Close()
	_, err = memory.WriteAt([]byte{epoch&0xff + byte(seconds)}, at.(int64))
	return err
}

func findEpoch(binaryPath string) (int64, error) {
	f, err := elf.Open(binaryPath)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	text, lines := f.Section(".text"), f.Section(".gopclntab")
	if f.Machine != elf.EM_X86_64 || f.Type != elf.ET_EXEC || lines == nil {
		return 0, errors.New("no static Go program for amd64")
	}
	data, err := lines.Data()
	if err != nil {
		return 0, err
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(data, text.Addr))
	if err != nil {
		return 0, err
	}
	now := table.LookupFunc("time.Now")
	if now == nil {
		return 0, errors.New("no time.Now")
	}
	code := make([]byte, now.End-now.Entry)
	if _, err := text.ReadAt(code, int64(now.Entry-text.Addr)); err != nil {
		return 0, err
	}
	constant := binary.LittleEndian.AppendUint32(nil, epoch)
	if n := bytes.Count(code, constant); n != 1 {
		return 0, fmt.Errorf("time.Now has its constant %d times", n)
	}
	return int64(now.Entry) + int64(bytes.Index(code, constant)), nil
}
