package netns

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// Processes returns the IDs of the processes on the node, except its holder, in ascending order: all that are in the
// node's network namespace according to the kernel, whoever started them.
func (node *Node) Processes() ([]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var found []int
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == node.holder.process.PID() {
			continue
		}
		id, err := os.Readlink(filepath.Join("/proc", entry.Name(), "ns/net"))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			// It has ended, or has privileges that this process lacks and so was not started by it.
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("processes on lab node %q: %w", node.Name, err)
		}
		if id == node.holder.id {
			found = append(found, pid)
		}
	}
	slices.Sort(found)
	return found, nil
}
