package terraform

import (
	"bytes"
	"fmt"
	"os"

	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Change is a file's current and desired content.
type Change struct {
	Name     string // below the directory
	Old, New []byte
}

// Diff returns a change as a unified diff, with compressed boot configurations expanded and without passwords.
func (d *Dir) Diff(c Change) string {
	return humanize.Escape(redact.Diff(d.FilePath(c.Name), withKubeEnvDecompressed(c.Old), withKubeEnvDecompressed(c.New)))
}

func withKubeEnvDecompressed(userData []byte) string {
	m := packedBoot.FindSubmatchIndex(userData)
	if m == nil {
		return string(userData)
	}
	boot, err := decompressKubeEnv(userData[m[2]:m[3]])
	if err != nil {
		return string(userData)
	}
	return string(replaceGroup(userData, m, []byte("\n"+boot)))
}

// Write replaces files in kOps's Terraform output with their new contents. It writes none if any of them has changed
// since it was read.
func (d *Dir) Write(changes []Change) error {
	for _, c := range changes {
		path := d.FilePath(c.Name)
		now, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if !bytes.Equal(now, c.Old) {
			return fmt.Errorf("%s has changed since it was read; nothing was written; run the command again", path)
		}
	}
	for _, c := range changes {
		path := d.FilePath(c.Name)
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if err := atomicfile.Write(path, c.New, info.Mode().Perm()); err != nil {
			return fmt.Errorf("write %s: %w; run the command again to write the remaining files", path, err)
		}
	}
	return nil
}
