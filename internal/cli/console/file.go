package console

import (
	"errors"

	"github.com/spf13/cobra"
)

// AddFileFlag adds the flag -f for a single file. A second -f is rejected, since it would silently replace the first.
func AddFileFlag(cmd *cobra.Command, file *string, usage string) {
	cmd.Flags().VarP(oneFile{file}, "filename", "f", usage)
}

// oneFile is the value of a flag that may be given once.
type oneFile struct{ name *string }

func (f oneFile) String() string {
	if f.name == nil {
		return ""
	}
	return *f.name
}

func (f oneFile) Set(name string) error {
	if *f.name != "" {
		return errors.New("this command reads only one file; put all documents into one file, separated by ---")
	}
	*f.name = name
	return nil
}

func (oneFile) Type() string { return "string" }
