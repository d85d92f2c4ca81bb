//go:build linux

// Package ebs keeps EBS volumes as directories that all machines can see. A volume outlives instances, stays in its
// zone, and is attached to one process at a time, by a lock that the kernel releases when that process's machine stops.
package ebs

import (
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
)

const (
	// MountPoint is where a machine has the volumes.
	MountPoint = "/mnt/ebs"
	// NodeFile has a machine's own [Attachment], as JSON.
	NodeFile = "/etc/ebs-node.json"

	description = "volume.json"
)

// Volume is a volume.
type Volume struct {
	Dir        string `json:"-"`
	Zone       string
	Tags       map[string]string
	Attachment Attachment // the latest
}

// Attachment is a machine that attaches volumes.
type Attachment struct {
	Zone string
	Addr netip.Addr
}

// Create creates the volume's directory, unless it exists.
func (v Volume) Create() error {
	if err := os.Mkdir(v.Dir, 0o755); errors.Is(err, os.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return v.save()
}

// Attach attaches the volume until this process exits. It fails if another process has it.
func (v Volume) Attach(to Attachment) error {
	fd, err := syscall.Open(v.Dir, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return errors.Join(err, syscall.Close(fd))
	}
	v.Attachment = to
	return v.save()
}

func (v Volume) save() error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	file := filepath.Join(v.Dir, description)
	return errors.Join(os.WriteFile(file+".new", data, 0o644), os.Rename(file+".new", file))
}

// List returns the volumes below a directory.
func List(dir string) ([]Volume, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*", description))
	if err != nil {
		return nil, err
	}
	volumes := make([]Volume, len(files))
	for i, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		volumes[i].Dir = filepath.Dir(file)
		if err := json.Unmarshal(data, &volumes[i]); err != nil {
			return nil, err
		}
	}
	return volumes, nil
}
